#include <sys/stat.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <iostream>
#include <string_view>

#include "tools/demo/demo.h"

namespace {

constexpr std::string_view kUsage =
    R"(usage: ./dev demo [--loopback | hubs | bad-link | triangle | uplinks]

  (default)    two nodes behind NATs exchange messages and a file (needs root)
  --loopback   the same on 127.0.0.1, without NATs, TUN or root
  hubs         three hubs elect a new Master when the current one is killed
  bad-link     a transfer over a lossy link, with and without link repair (needs root)
  triangle     two peers replace a slow, lossy direct path with a relay (needs root)
  uplinks      one of a peer's two uplinks fails, without and with copies (needs root)
)";

}  // namespace

int main(int argc, char** argv) {
  namespace demo = ginnel::demo;
  const std::string_view name = argc > 1 ? argv[1] : "";
  if (name == "--help" || name == "-h") {
    std::cout << kUsage;
    return 0;
  }
  const auto run = name.empty() || name == "--loopback" ? demo::run_demo
                   : name == "hubs"                     ? demo::run_hubs_demo
                   : name == "bad-link"                 ? demo::run_link_demo
                   : name == "triangle"                 ? demo::run_triangle_demo
                   : name == "uplinks"                  ? demo::run_uplinks_demo
                                                        : nullptr;
  if (run == nullptr || argc > 2) {
    std::cerr << kUsage;
    return 2;
  }
  std::signal(SIGPIPE, SIG_IGN);
  ::umask(077);
  const auto result = run({.out = std::cout,
                           .color = ::isatty(STDOUT_FILENO) == 1 && !std::getenv("NO_COLOR"),
                           .root = ::geteuid() == 0,
                           .loopback = name == "--loopback"});
  if (result) return 0;
  std::cerr << result.error().text << "\n";
  return ginnel::exit_code(result.error().code);
}
