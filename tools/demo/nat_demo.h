// The demos behind NATs. A failed step aborts one only if later steps depend on that step.
#pragma once
#include <ginnel/error.h>

#include <string>
#include <vector>

#include "tools/demo/console.h"
#include "tools/demo/daemon_group.h"
#include "tools/demo/environment.h"
#include "tools/demo/ping_stream.h"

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
  Result<Process, Error> start_stream(const Args& options);
  Status break_uplink();
  Status repair_uplink();
  Status enable_copies();
  Status compare_cuts();
  Status await_uplink(const std::string& name);
  Status await_output(const Args& args, const std::string& text);
  Status set_forwarding(bool enabled);
  Status leave();

  Console& console_;
  const Environment& env_;
  DaemonGroup daemons_;
  std::string alice_id_, bob_id_;
  std::vector<PingStream> cuts_;  // one for each failure of the uplink
};

}  // namespace ginnel::demo
