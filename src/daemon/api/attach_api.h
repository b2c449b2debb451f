// Handles `POST /v1/attach`, which upgrades a connection to the binary protocol of the library
// (api/broker/protocol.h). From then on, the event loop reads the socket itself, so a message
// crosses no further thread. Event loop thread only.
#pragma once
#include <list>

#include "api/broker/broker.h"
#include "io/event_loop.h"
#include "local_api/http/buffered_socket.h"
#include "local_api/server/routing.h"

namespace ginnel::daemon {

class AttachApi {
 public:
  // Further clients are rejected with kLimit.
  static constexpr std::size_t kClientsMax = 256;
  static constexpr std::size_t kClientsPerUserMax = 128;
  // For all clients. Beyond this, the one with the fullest buffers is disconnected.
  static constexpr std::size_t kBufferedBytesMax = std::size_t{256} << 20;

  AttachApi(io::EventLoop& loop, broker::Broker& broker) : loop_(loop), broker_(broker) {}
  ~AttachApi();
  AttachApi(const AttachApi&) = delete;

  void attach(const local_api::RoutedRequest& call);
  std::size_t evictions() const { return evictions_; }

 private:
  struct Attached {
    local_api::BufferedSocket socket;
    uid_t uid;
    broker::Broker::ClientId id = 0;
    bool is_blocked = false;      // the socket is full
    bool has_overflowed = false;  // it has missed a notification
    std::size_t buffered() const { return socket.unsent() + socket.input().size(); }
  };
  using Handle = std::list<Attached>::iterator;

  void adopt(io::Fd socket, uid_t uid, int version);
  void enqueue(Attached& client, const broker::Notification& notification);
  bool receive(Attached& client);
  void send(Attached& client);
  void schedule_flush();
  void flush();
  void evict(Handle client);
  void drop(Handle client);

  io::EventLoop& loop_;
  broker::Broker& broker_;
  std::list<Attached> clients_;
  PerPeerQuota<uid_t> quota_{{.total = kClientsMax, .per_owner = kClientsPerUserMax}};
  std::size_t enqueued_bytes_ = 0;  // since the last flush()
  std::size_t evictions_ = 0;
  bool is_flush_scheduled_ = false;
  Instant next_version_warning_;
};

}  // namespace ginnel::daemon
