// Server-side state of one request, held by a Responder. Becomes a no-op if it outlives its
// connection.
#pragma once
#include <atomic>
#include <memory>
#include <mutex>

#include "local_api/server/service.h"

namespace ginnel::local_api {

class Call : public Exchange {
 public:
  Call(std::shared_ptr<Service> service, std::weak_ptr<Connection> connection, bool wants_notes)
      : service_(std::move(service)),
        connection_(std::move(connection)),
        wants_notes_(wants_notes) {}
  ~Call() override;

  void note(std::string text) override;
  void respond(int status, std::string body, std::string_view content_type) override;
  void begin() override;
  void upgrade(const std::function<void(io::Fd)>& adopt) override;
  bool write_line(std::string line) override;
  bool try_write_line(std::string line) override;
  void finish() override;
  void count_drop() override;
  bool cancelled() const override { return cancelled_; }
  void on_cancelled(std::function<void()> handler) override;

  // Called by the connection on the server thread.
  void cancel();
  void on_written(std::size_t bytes);

 private:
  class Batch;
  enum class Phase : std::uint8_t { kOpen, kStreaming, kDone };
  template <class Action>
  void post(Action action);  // on the server's thread, if the connection still exists
  bool try_reserve(std::size_t bytes);
  void post_line(std::string line);
  void post_missed();
  void maybe_report_missed();

  std::shared_ptr<Service> service_;
  std::weak_ptr<Connection> connection_;
  const bool wants_notes_;
  std::atomic<bool> cancelled_ = false;
  std::atomic<std::size_t> unread_bytes_ = 0;  // not yet written to the socket
  std::mutex mutex_;                           // guards the members below; never held in a handler
  Phase phase_ = Phase::kOpen;
  std::size_t missed_lines_ = 0;  // dropped because the client is slow
  std::function<void()> cancel_handler_;
  std::shared_ptr<Batch> batch_;  // the latest
};

}  // namespace ginnel::local_api
