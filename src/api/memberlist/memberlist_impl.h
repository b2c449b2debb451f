// The implementation of Memberlist: a driver on an I/O thread, and the calls into it.
#pragma once
#include <ginnel/memberlist.h>

#include "api/broker/query_protocol.h"
#include "api/listener.h"
#include "api/local_metadata.h"
#include "api/memberlist/hook_runner.h"
#include "api/memberlist/metadata_watchers.h"
#include "gossip/member_driver.h"
#include "io/file.h"
#include "proto/swim/queries.h"

namespace ginnel::gossip {

inline Error shutdown_error(std::string_view operation) {
  return {Errc::kClosed, std::string(operation) + ": memberlist is shut down", ""};
}

class MemberlistImpl final : public api::LocalMetadata {
 public:
  static Result<std::unique_ptr<MemberlistImpl>, Error> create(MemberlistOptions options);
  ~MemberlistImpl() override { shutdown(); }
  MemberlistImpl(const MemberlistImpl&) = delete;
  MemberlistImpl& operator=(const MemberlistImpl&) = delete;

  using Work = std::function<void(swim::Agent&, Instant)>;
  using EventHandler = std::function<void(const swim::AgentEvent&)>;

  std::shared_ptr<api::Executor> executor() const override { return executor_; }
  // Runs `work` on the I/O thread and waits for it. Returns false after shutdown.
  bool with_agent(const Work& work);
  // Like with_agent(), for work that can fail.
  Result<void, Error> run(std::string_view operation,
                          const std::function<Result<void, Error>(swim::Agent&, Instant)>& work);
  void shutdown();
  // Shuts down and resets `handle`. Within a callback, another thread frees the object, since the
  // handler thread cannot join itself. In a forked child, it is leaked.
  static void destroy(std::unique_ptr<MemberlistImpl>& handle);

  Subscription watch(const api::MetadataKey& prefix, SharedHandler handler) override;
  Subscription on_query(std::string_view pattern, api::Listener<Request>::Handler handler);

  // --- The I/O thread

  // Passes each event to `on_event` until the call has ended, or else calls `on_timeout`.
  void await(Nanoseconds timeout, const api::CancelToken& token, EventHandler on_event,
             api::Executor::Task on_timeout);
  // Returns a task that runs `task` once the hooks have seen the events so far. A handler would
  // wait for itself, so for its calls `task` runs immediately.
  api::Executor::Task after_hooks(bool is_from_handler, api::Executor::Task task);
  swim::QueryCollector& queries() { return queries_; }
  SeedJoiner& seeds() { return driver_->seeds(); }
  // Starts to leave. Returns true if that has already propagated.
  bool leave(Instant now);
  bool has_left() const { return has_left_; }

 private:
  MemberlistImpl() = default;
  Result<void, Error> open(MemberlistOptions options);
  Result<void, Error> open_directory(const std::string& path);
  void release_resources();
  void handle(const swim::AgentEvent& event);
  void report_local_member();
  Result<void, Error> with_store(const AgentWork& work) override;
  void save(api::ResultCallback<void> done) override;
  void notify_watchers() { watchers_.deliver(driver_->agent().shared().store()); }

  std::optional<io::LockFile> lock_;  // of the directory
  std::unique_ptr<MemberDriver> driver_;
  std::shared_ptr<api::Executor> executor_;  // muted to suppress callbacks
  std::optional<HookRunner> hooks_;
  bool is_started_ = false;
  std::once_flag joined_;
  api::ListenerList<broker::IncomingQuery> query_handlers_;

  // The I/O thread only.
  std::vector<std::weak_ptr<EventHandler>> waiters_;  // owned by the executor's retries
  MetadataWatchers watchers_;
  swim::QueryCollector queries_;
  bool has_left_ = false;
  std::optional<ByteVector> reported_meta_;  // of the local member, while it is alive
};

Error join_error(const swim::JoinFailed& failed);

}  // namespace ginnel::gossip
