// The implementation behind a public Node: an in-process core (NodeImpl) or a client of the local
// daemon (api/daemon_client).
//
// Messages, requests, streams, watches, locks and status go through client(). The virtual methods
// cover administration and metadata. Their callbacks run on the I/O thread or the calling one.
//
// Thread-safe, except with an external loop.
#pragma once
#include <ginnel/node.h>

#include "api/admin_request.h"
#include "api/client/client.h"
#include "api/metadata_backend.h"
#include "base/bytes.h"
#include "base/instant.h"

namespace ginnel::api {

class Backend {
 public:
  // For tests that replace a part of the library. `node` must be open.
  static Backend& of(Node& node) { return *node.impl_; }

  // An object that uses the client, such as an outbox.
  class Dependent {
   public:
    virtual ~Dependent() = default;
    // Passes what it still holds to the client, which is about to close.
    virtual void drain(const Linger&) {}
    virtual void close() = 0;
  };

  virtual ~Backend() = default;

  const std::shared_ptr<Executor>& executor() const { return executor_; }
  Client& client() { return client_; }
  // Sets the terms of close(). Returns false if it was called before.
  bool begin_close(std::optional<Nanoseconds> linger = {}, const std::stop_token& stop = {}) {
    if (is_closing_.exchange(true)) return false;
    linger_ = linger.value_or(linger_);
    close_stop_ = stop;
    executor_->stop();
    return true;
  }
  // Closes the node, or waits until another thread has. Must be called before destruction, and not
  // from a handler.
  SendQueue::Failures close() {
    begin_close();
    const std::lock_guard lock(close_mutex_);
    if (failures_) return *failures_;
    failures_.emplace();
    const Linger linger{*executor_, executor_->deadline_after(linger_), close_stop_};
    std::shared_ptr<Dependent> sockets;
    executor_->call([&] { sockets = sockets_; });
    if (sockets) sockets->drain(linger);
    failures_ = client_.close(linger);
    close_dependents();  // handlers could use them until now
    disconnect(linger);
    return *failures_;
  }
  // See CloseReport::unhandled. Valid after close().
  virtual std::size_t unhandled() const { return client_.unhandled(); }

  // Returns false if the node is closed.
  bool add_dependent(std::weak_ptr<Dependent> dependent) {
    const std::lock_guard lock(dependents_mutex_);
    std::erase_if(dependents_, [](const auto& weak) { return weak.expired(); });
    dependents_.push_back(std::move(dependent));
    return !is_closing_;
  }
  void close_dependents() {
    std::unique_lock lock(dependents_mutex_);
    const auto dependents = std::exchange(dependents_, {});
    lock.unlock();
    for (const auto& weak : dependents) {
      if (const auto dependent = weak.lock()) dependent->close();
    }
  }
  // The state behind Node::listen() and dial(), which the first use creates. I/O thread only.
  std::shared_ptr<Dependent>& sockets() { return sockets_; }
  // The state directory, or an empty string unless the node is embedded and permanent.
  const std::string& directory() const { return directory_; }
  void set_directory(std::string path) { directory_ = std::move(path); }
  // Where listen() and forward() put their sockets if no temporary directory is writable.
  const std::string& socket_directory() const { return socket_directory_; }
  void set_socket_directory(std::string path) { socket_directory_ = std::move(path); }

  const PeerIdentity& self() const { return self_; }

  virtual void administer(const AdminRequest& request, AdminDone done,
                          const CancelToken& token) = 0;
  virtual MetadataBackend& metadata() = 0;
  // The id of the policy that this program has applied last, which is the one that it confirms.
  void set_applied_policy(std::string id) {
    const std::lock_guard lock(policy_mutex_);
    applied_policy_ = std::move(id);
  }
  std::string applied_policy() {
    const std::lock_guard lock(policy_mutex_);
    return applied_policy_;
  }

 protected:
  Backend(std::shared_ptr<Executor> executor, Nanoseconds linger)
      : executor_(std::move(executor)),
        client_(executor_, [this] { transmit(); }),
        linger_(linger) {}

  void set_self(PeerIdentity self) { self_ = std::move(self); }
  Subscription watch_metadata(const MetadataKey& prefix, SharedHandler handler) {
    const auto kind = prefix ? broker::Watch::Kind::kMetadata : broker::Watch::Kind::kPublished;
    return client_.watch_values({.kind = kind, .prefix = std::string(prefix.value_or(""))},
                                std::move(handler));
  }

 private:
  // Passes the client's commands on. Runs on the I/O thread.
  virtual void transmit() = 0;
  // Leaves the network or the daemon, and shuts the executor down.
  virtual void disconnect(const Linger& linger) = 0;

  const std::shared_ptr<Executor> executor_;
  Client client_;
  std::atomic<bool> is_closing_{false};
  Nanoseconds linger_;
  std::stop_token close_stop_;
  std::recursive_mutex close_mutex_;  // held while closing; a callback may destroy the node
  std::optional<SendQueue::Failures> failures_;  // set once closing has started
  std::mutex dependents_mutex_;
  std::vector<std::weak_ptr<Dependent>> dependents_;
  std::shared_ptr<Dependent> sockets_;
  std::string directory_;
  std::string socket_directory_;
  PeerIdentity self_;
  std::mutex policy_mutex_;
  std::string applied_policy_;
};

}  // namespace ginnel::api
