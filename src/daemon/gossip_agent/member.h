// `ginnel gossip`: runs a memberlist or serf cluster member in the foreground.
//
// Events flow from MemberEngine through Member::handle() to EventLog and GossipApi. The server
// threads only post to the event loop.
#pragma once
#include <filesystem>

#include "config/config.h"
#include "daemon/cluster/cluster_api.h"
#include "daemon/gossip_agent/key_file.h"
#include "daemon/gossip_agent/known_members.h"
#include "gossip/member_engine.h"
#include "io/file.h"
#include "io/linux/signals.h"
#include "local_api/server/server.h"

namespace ginnel::gossip {

enum class Preset : std::uint8_t { kLan, kWan, kLocal };

struct Options {
  std::filesystem::path socket;  // control socket; its directory is created
  bool saves_state = false;      // the metadata store and the members, in that directory
  Endpoint bind;
  std::optional<Endpoint> advertise;
  std::vector<std::string> join;
  bool join_once = false;  // exit if no seed responds
  std::string name;
  std::filesystem::path key_file;  // empty disables encryption
  bool is_insecure = false;        // allows that beyond loopback
  std::string label;
  Preset preset = Preset::kLan;
  std::optional<swim::AppProtocol> app;  // unset to auto-detect
  swim::serf::Tags tags;
  std::optional<std::string> meta;
  std::optional<Endpoint> http;
  TransportKind transport = TransportKind::kUdp;
  bool json = false;
  bool compress = true;
  config::Config::Log log;
};

class GossipApi;

class Member final : public ClusterHost {
 public:
  explicit Member(Options options);
  ~Member() override;
  Member(const Member&) = delete;
  Member& operator=(const Member&) = delete;

  // Errors: kAlreadyRunning, kPortBusy, kPermission, kConfigValue, kFile, kKeyFileMode,
  // kKeyUnreadable, kUsage (no address to advertise).
  Result<void, Error> open();
  // Runs until the member has left. Errors: kNameTaken, kUnreachable (join_once).
  Result<int, Error> run();

  // For API handlers, on the event loop thread:
  MemberEngine& engine() { return engine_; }
  swim::Agent& agent() override { return engine_.agent(); }
  EventLog& events() { return *events_; }
  io::EventLoop& loop() override { return engine_.loop(); }
  void flush_metadata(store::MetadataFile::Done done) override {
    engine_.flush_metadata(std::move(done));
  }
  Result<void, Error> change_tags(const swim::serf::Tags& set,
                                  const std::vector<std::string>& del) override;
  // With `intends_return`, the saved members are kept for the next start.
  void leave(bool intends_return);
  bool has_keys() const { return keys_.has_value(); }

 private:
  struct DropLogState {
    std::uint64_t count = 0;
    Instant next_log_at;
  };

  static swim::AgentConfig agent_config(const Options& options);
  Result<void, Error> lock_directory();
  Result<void, Error> open_servers();
  Result<void, Error> watch_signals();
  void open_joiner();
  void handle(const swim::AgentEvent& event);
  void handle_swim(const swim::Event& event);
  void on_joined(const Endpoint& via);
  void on_name_taken(const swim::NameTaken& taken);
  void save_keys();
  void on_left();
  void stop(Result<int, Error> outcome);
  void log_drops();

  Options options_;
  std::optional<io::LockFile> lock_;
  std::optional<io::Signals> signals_;
  std::optional<KeyFile> keys_;
  MemberEngine engine_;
  std::optional<KnownMembers> known_members_;
  std::unique_ptr<EventLog> events_;
  std::unique_ptr<GossipApi> api_;
  std::unique_ptr<local_api::Server> control_;
  std::unique_ptr<local_api::Server> http_;
  Result<int, Error> outcome_ = 0;
  bool has_lost_member_ = false;
  io::Alarm drops_alarm_;
  std::map<swim::Drop, DropLogState> drop_logs_;
};

// Runs a member and returns the exit code. Logs to stderr.
Result<int, Error> run_gossip(Options options);

}  // namespace ginnel::gossip
