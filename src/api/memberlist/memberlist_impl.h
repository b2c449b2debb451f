// The implementation of Memberlist: a driver on its own thread, and the blocking calls into it.
//
// Delegate callbacks run on that thread with no lock held.
#pragma once
#include <ginnel/memberlist.h>

#include "api/local_metadata.h"
#include "api/memberlist/metadata_watchers.h"
#include "api/memberlist/query_handlers.h"
#include "io/file.h"
#include "io/loop_thread.h"
#include "proto/swim/queries.h"
#include "runtime/gossip/member_driver.h"

namespace ginnel::gossip {

inline Error shutdown_error(std::string_view operation) {
  return {Errc::kClosed, std::string(operation) + ": memberlist is shut down", ""};
}

// Serf would misread a raw message as one of its own.
inline Error raw_message_error(const std::string& operation) {
  return {Errc::kWrongApp, operation + ": raw messages are not supported in a serf cluster", ""};
}

class MemberlistImpl final : public api::LocalMetadata {
 public:
  static Result<std::unique_ptr<MemberlistImpl>, Error> create(MemberlistOptions options);
  ~MemberlistImpl() override { shutdown(); }
  MemberlistImpl(const MemberlistImpl&) = delete;
  MemberlistImpl& operator=(const MemberlistImpl&) = delete;

  using Work = std::function<void(swim::Agent&, Instant)>;
  // Runs `work` on the member's thread and waits for it, or runs it inline within a callback.
  // Returns false after shutdown.
  bool with_agent(const Work& work);
  // Re-evaluates `condition` after each event. Returns false on timeout.
  bool wait_until(const std::function<bool()>& condition, Nanoseconds timeout);
  bool on_loop_thread() const { return thread_.is_current_thread(); }
  void shutdown();
  // Destroys `impl`. Within a callback this is deferred to another thread, since the loop thread
  // cannot join itself. In a forked child, `impl` is leaked.
  static void destroy(std::unique_ptr<MemberlistImpl> impl);

  Result<std::size_t, Error> join(const std::vector<std::string>& addresses, Nanoseconds timeout);
  Result<void, Error> leave(Nanoseconds timeout);
  Result<void, Error> send_reliable(std::string_view name, ConstBytes message, Nanoseconds timeout);
  Result<Nanoseconds, Error> ping(std::string_view name);
  Result<QueryResult, Error> query(std::string_view name, ConstBytes data,
                                   const QueryOptions& options);
  Subscription on_query(std::string_view name, QueryHandlers::Handler handler);
  Result<void, Error> add_seed(const std::string& address);
  Subscription watch(const api::MetadataKey& prefix, SharedHandler handler) override;

 private:
  struct PendingJoin {
    bool done = false;
    std::optional<Error> failed;
  };

  explicit MemberlistImpl(Delegate delegate) : delegate_(std::move(delegate)) {}
  Result<void, Error> open(MemberlistOptions options);
  Result<void, Error> open_directory(const std::string& path);
  bool is_forked() const { return driver_ && driver_->loop().is_forked(); }
  void handle(const swim::AgentEvent& event);
  void handle(const swim::Event& event);
  void handle_outcome(const swim::Event& event);
  void request_approval(const swim::AliveApprovalRequest& request);
  void request_approval(const swim::MergeApprovalRequest& request);
  void complete_join(const Endpoint& via, std::optional<Error> failed);
  swim::Swim::Delegate make_swim_delegate() const;
  Result<void, Error> with_store(const AgentWork& work) override;
  void wait_for_store(const std::function<bool()>& condition, Nanoseconds timeout);
  void retry(Nanoseconds timeout, const api::CancelToken& token,
             const std::function<bool(bool)>& attempt) override;
  void save(api::ResultCallback<void> done) override;
  void notify_watchers();

  Delegate delegate_;
  LogHandler log_;
  std::optional<io::LockFile> lock_;  // of the directory
  std::unique_ptr<MemberDriver> driver_;
  io::LoopThread thread_;

  // Loop thread only.
  std::map<Endpoint, PendingJoin> pending_joins_;
  std::map<swim::StreamId, std::optional<bool>> pending_sends_;  // the result, once known
  std::map<std::string, std::optional<swim::PingDone>> pending_pings_;
  MetadataWatchers watchers_;
  swim::QueryCollector queries_;
  std::optional<QueryHandlers> query_handlers_;  // set with the driver
  bool has_left_ = false;
  bool released_ = false;  // suppresses callbacks
};

MemberSnapshot to_public_member(const swim::MemberInfo& member);

}  // namespace ginnel::gossip
