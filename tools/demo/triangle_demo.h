// `./dev demo triangle`: two peers replace a bad direct path with a detour through the hub.
#pragma once
#include <ginnel/error.h>

#include "tools/demo/daemon_group.h"
#include "tools/demo/environment.h"
#include "tools/demo/link_lab.h"

namespace ginnel::demo {

class TriangleDemo {
 public:
  TriangleDemo(Console& console, const TempDir& directory)
      : console_(console), directory_(directory), daemons_(console, directory.path()) {}

  static Result<LinkLab, Error> build_lab(const Deadline& deadline);
  // Fails with kCancelled, or with a fatal error that has already been reported.
  Result<void, Error> run(const LinkLab& lab);

 private:
  using Status = Result<void, Error>;
  Status start();
  Status direct_only();
  Status by_quality();
  Status shut_down();
  Status run_on_alice(const std::vector<Args>& commands);
  // Pings bob until the output of `why` contains `text`.
  Status ping_until(std::string_view text);

  Console& console_;
  const TempDir& directory_;
  DaemonGroup daemons_;
  DemoNode hub_{"hub", "", ""}, alice_{"alice", "", ""}, bob_{"bob", "", ""};
};

}  // namespace ginnel::demo
