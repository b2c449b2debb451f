// The demos of `./dev demo`. Each runs real daemons on this machine and prints every command.
//
//   return demo::run_demo({.out = std::cout, .root = geteuid() == 0});
#pragma once
#include <ginnel/error.h>

#include <ostream>

namespace ginnel::demo {

struct Options {
  std::ostream& out;
  bool color = false;     // use ANSI escapes
  bool root = false;      // can create network namespaces
  bool loopback = false;  // do not use namespaces
};

// Fails with kCancelled on Ctrl-C, or with the error that stopped the demo.
Result<void, Error> run_demo(const Options& options);
Result<void, Error> run_hubs_demo(const Options& options);
// These fail with kPermission unless run as root.
Result<void, Error> run_link_demo(const Options& options);
Result<void, Error> run_triangle_demo(const Options& options);
Result<void, Error> run_uplinks_demo(const Options& options);

}  // namespace ginnel::demo
