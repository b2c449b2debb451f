#include "local_api/server/call.h"

#include <boost/asio/post.hpp>

#include "base/printable.h"
#include "local_api/http/client.h"
#include "local_api/http/error_document.h"
#include "local_api/server/connection.h"

namespace ginnel::local_api {

template <class Action>
void Call::post(Action action) {
  boost::asio::post(service_->context, [weak = connection_, action = std::move(action)]() mutable {
    if (const auto connection = weak.lock()) action(*connection);
  });
}

Call::~Call() {
  service_->unread_bytes -= unread_bytes_;
  if (phase_ == Phase::kDone || cancelled_) return;
  if (phase_ == Phase::kStreaming) {
    post([](Connection& c) { c.close(); });
    return;
  }
  std::string body = error_document({Errc::kInternal, "the daemon did not respond", ""});
  post([body = std::move(body)](Connection& c) mutable {
    c.send_response(500, std::move(body), "application/json");
  });
}

void Call::respond(int status, std::string body, std::string_view content_type) {
  {
    const std::lock_guard lock(mutex_);
    if (phase_ != Phase::kOpen) return;
    phase_ = Phase::kDone;
  }
  post([status, body = std::move(body), type = std::string(content_type)](Connection& c) mutable {
    c.send_response(status, std::move(body), type);
  });
}

void Call::begin() {
  const std::lock_guard lock(mutex_);
  if (phase_ != Phase::kOpen || cancelled_) return;
  phase_ = Phase::kStreaming;
  post([](Connection& c) { c.begin_stream(); });
}

void Call::upgrade(const std::function<void(io::Fd)>& adopt) {
  const std::lock_guard lock(mutex_);
  if (phase_ != Phase::kOpen) return;
  phase_ = Phase::kDone;
  post([adopt](Connection& c) {
    if (io::Fd socket = c.release()) adopt(std::move(socket));
  });
}

void Call::note(std::string text) {
  if (!wants_notes_) return;
  post([text = printable(text)](Connection& c) { c.send_note(text); });
}

// Reserves buffer space for a line. A stream may use no more than what remains of the shared
// budget, so each stream's limit shrinks as more streams fall behind.
bool Call::try_reserve(std::size_t bytes) {
  const ServerOptions& options = service_->options;
  const std::size_t unread = unread_bytes_ += bytes;
  const std::size_t total_unread = service_->unread_bytes += bytes;
  if (unread <= options.stream_bytes_max &&
      total_unread + unread <= kTotalStreamBufferFactor * options.stream_bytes_max) {
    return true;
  }
  unread_bytes_ -= bytes;
  service_->unread_bytes -= bytes;
  return false;
}

void Call::on_written(std::size_t bytes) {
  unread_bytes_ -= bytes;
  service_->unread_bytes -= bytes;
  maybe_report_missed();
}

// Lines that wait for the server's thread. They can outlive the Call.
class Call::Batch {
 public:
  explicit Batch(std::string line) : bytes_(line.size()) { lines_.push_back(std::move(line)); }

  // Returns false if the batch is full, or has been taken.
  bool append(const std::string& line) {
    const std::lock_guard lock(mutex_);
    if (lines_.empty() || bytes_ + line.size() > kBytesMax) return false;
    bytes_ += line.size();
    lines_.push_back(line);
    return true;
  }
  std::vector<std::string> take() {
    const std::lock_guard lock(mutex_);
    return std::exchange(lines_, {});
  }

 private:
  static constexpr std::size_t kBytesMax = 8192;
  std::mutex mutex_;
  std::vector<std::string> lines_;
  std::size_t bytes_;
};

// Many clients may replay the log at once. With a task and a system call for each line, other
// requests would wait behind tens of thousands of them.
void Call::post_line(std::string line) {
  if (batch_ && batch_->append(line)) return;
  batch_ = std::make_shared<Batch>(std::move(line));
  post([batch = batch_](Connection& c) { c.send_lines(batch->take()); });
}

// Sends the number of missed lines.
void Call::post_missed() {
  std::string line = missed_document(std::exchange(missed_lines_, 0)) + "\n";
  unread_bytes_ += line.size();
  service_->unread_bytes += line.size();
  post_line(std::move(line));
}

// Reports the number of missed lines once the client has caught up.
void Call::maybe_report_missed() {
  const std::lock_guard lock(mutex_);
  const bool caught_up = phase_ == Phase::kStreaming && unread_bytes_ == 0;
  if (missed_lines_ > 0 && caught_up) post_missed();
}

bool Call::write_line(std::string line) {
  const std::lock_guard lock(mutex_);  // held while posting, to preserve order
  if (phase_ == Phase::kDone || cancelled_) return false;
  phase_ = Phase::kStreaming;
  line += '\n';
  if (missed_lines_ > 0 || !try_reserve(line.size())) {
    ++missed_lines_;
    count_drop();
    return false;
  }
  post_line(std::move(line));
  return true;
}

// If earlier lines were dropped, sends their count before this line.
bool Call::try_write_line(std::string line) {
  const std::lock_guard lock(mutex_);
  if (phase_ == Phase::kDone || cancelled_) return false;
  line += '\n';
  if (!try_reserve(line.size())) return false;
  phase_ = Phase::kStreaming;
  if (missed_lines_ > 0) post_missed();
  post_line(std::move(line));
  return true;
}

void Call::finish() {
  const std::lock_guard lock(mutex_);
  if (phase_ == Phase::kDone) return;
  if (missed_lines_ > 0) post_missed();
  phase_ = Phase::kDone;
  post([](Connection& c) { c.end_stream(); });
}

void Call::count_drop() { ++service_->drops; }

void Call::on_cancelled(std::function<void()> handler) {
  {
    const std::lock_guard lock(mutex_);
    if (!cancelled_) {
      cancel_handler_ = std::move(handler);
      return;
    }
  }
  handler();
}

void Call::cancel() {
  std::function<void()> handler;
  {
    const std::lock_guard lock(mutex_);
    if (cancelled_.exchange(true)) return;
    handler = std::exchange(cancel_handler_, nullptr);
  }
  if (handler) handler();
}

}  // namespace ginnel::local_api
