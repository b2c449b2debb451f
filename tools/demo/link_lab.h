// Network namespaces connected by emulated links, each of which runs in a child process.
//
// Example:
//   auto lab = LinkLab::build("delay=50 rate=100 loss=1", deadline);
#pragma once
#include <ginnel/error.h>

#include <unistd.h>

#include <array>
#include <string>
#include <string_view>

#include "io/linux/tun.h"
#include "tools/demo/process.h"

namespace ginnel::demo {

inline constexpr std::string_view kLinkLabHubAddress = "203.0.113.7";

class LinkLab {
 public:
  struct Site {
    std::string host, address;
  };
  struct Route {
    Site a, b;
    std::string link;
  };

  // Connects `hub` and `alice`.
  // See link_emulator/settings.h for the syntax of `link`. Cleans up on failure.
  static Result<LinkLab, Error> build(std::string_view link, const Deadline& deadline);
  // Creates each host that the routes mention, behind a router of its own.
  static Result<LinkLab, Error> build_mesh(const std::vector<Route>& routes,
                                           const Deadline& deadline);
  LinkLab(LinkLab&&) noexcept = default;
  LinkLab& operator=(LinkLab&&) = delete;
  ~LinkLab();

  std::string netns(std::string_view host) const { return prefix_ + std::string(host); }

 private:
  LinkLab() = default;
  struct End {
    std::string host, device;
    io::InterfaceAddress address;
  };
  Result<void, Error> ip(const std::string& host, const std::string& commands,
                         const Deadline& deadline) const;
  Result<void, Error> add_namespace(const std::string& host, const Deadline& deadline);
  Result<void, Error> add_site(const Site& site, const Deadline& deadline);
  Result<void, Error> add_route(const Route& route, const Deadline& deadline);
  Result<void, Error> connect(const std::array<End, 2>& ends, std::string_view link);

  std::string prefix_ = "gd" + std::to_string(::getpid()) + "-";
  std::vector<std::string> hosts_;  // empty if moved from
  std::vector<Process> links_;
};

}  // namespace ginnel::demo
