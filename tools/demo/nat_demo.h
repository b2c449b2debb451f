// The demos behind NATs. A failed step aborts one only if later steps depend on that step.
#pragma once
#include <ginnel/error.h>

#include <string>

#include "tools/demo/console.h"
#include "tools/demo/daemon_group.h"
#include "tools/demo/environment.h"

namespace ginnel::demo {

class NatDemo {
 public:
  NatDemo(Console& console, const Environment& env)
      : console_(console), env_(env), daemons_(console, env.directory.path()) {}

  // Fails with kCancelled, or with a fatal error that has already been reported.
  Result<void, Error> run();
  // Likewise. Requires the lab, with its backup uplink.
  Result<void, Error> run_uplinks();

 private:
  using Status = Result<void, Error>;
  struct Step {
    Status (NatDemo::*run)();
    bool essential;
  };

  Status run_steps(std::initializer_list<Step> steps);
  void describe();
  Status start_hub();
  Status start_peers();
  Status start_peer(const DemoNode& node, std::string& id);
  Status show_status();
  Status upgrade_to_direct();
  Status exchange_messages();
  Status exchange(const DemoNode& source, const DemoNode& target, const std::string& target_id);
  Status send_file();
  Status ip_ping();
  Status tcp_transfer();
  Status explain_path();
  Status break_uplink();
  Status repair_uplink();
  Status await_uplink(const std::string& name);
  Status set_forwarding(bool enabled);
  Status leave();

  Console& console_;
  const Environment& env_;
  DaemonGroup daemons_;
  std::string alice_id_, bob_id_;
};

}  // namespace ginnel::demo
