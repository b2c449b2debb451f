#include "api/client/send_queue.h"

namespace ginnel::api {

Result<SendQueue::Guard, Error> SendQueue::lock_if_open() {
  if (executor_->is_forked()) return Fail(node_closed_error());
  Guard lock(mutex_);
  if (error_ && error_->code != Errc::kClosed) {
    lock.unlock();
    transmit_now();  // the daemon may be back
    lock.lock();
  }
  if (error_) return Fail(*error_);
  return lock;
}

void SendQueue::wake(Guard& lock) {
  const bool was_awake = std::exchange(is_awake_, true);
  lock.unlock();
  if (!was_awake) executor_->post(transmit_);
}

// --- Messages

Result<void, Error> SendQueue::send(Kind kind, std::string_view peer, std::string_view channel,
                                    ConstBytes data) {
  auto lock = lock_if_open();
  if (!lock) return Fail(lock.error());
  const std::size_t size = wire::kMessageHeaderBytes + data.size();
  const auto window = find_window(kind, peer, channel);
  if (!fits(window, size)) return Fail(block(window, size));
  wire::append_message(batch_for(window, size),
                       kind == Kind::kPublish ? wire::kPublishedMessageId : 0, data);
  wake(*lock);
  return {};
}

// A failure is always accepted, since nothing would retry it.
Result<void, Error> SendQueue::reply(const Id& to, std::string_view channel, std::uint64_t request,
                                     wire::ReplyCode code, ConstBytes data) {
  if (executor_->is_forked()) return Fail(node_closed_error());
  if (data.size() >= wire::kMessageBytesMax)
    return Fail(Error{Errc::kTooLarge, "reply must be smaller than 16 MiB", ""});
  Guard lock(mutex_);
  if (error_) return Fail(*error_);
  const std::size_t size = wire::kMessageHeaderBytes + 1 + data.size();
  const auto window = find_window(Kind::kReply, to.text(), channel);
  window->second.peer = to;
  if (code == wire::ReplyCode::kOk && !fits(window, size)) return Fail(block(window, size));
  ByteVector& batch = batch_for(window, size);
  wire::append_message_header(batch, request, 1 + data.size());
  batch.push_back(static_cast<std::byte>(code));
  batch.insert(batch.end(), data.begin(), data.end());
  wake(lock);
  return {};
}

SendQueue::Windows::iterator SendQueue::find_window(Kind kind, std::string_view peer,
                                                    std::string_view channel) {
  const auto it = windows_.find(std::tuple(kind, peer, channel));
  return it != windows_.end() ? it : windows_.try_emplace(WindowKey(kind, peer, channel)).first;
}

bool SendQueue::fits(Windows::iterator window, std::size_t size) const {
  std::size_t limit =
      std::get<Kind>(window->first) == Kind::kReply ? kReplyWindowBytes : kWindowBytes;
  if (total_bytes_ > kTotalBytesMax / 2) limit = kReducedWindowBytes;
  const std::size_t used = window->second.bytes;
  return total_bytes_ + size <= kTotalBytesMax && (used == 0 || used + size <= limit);
}

Error SendQueue::block(Windows::iterator window, std::size_t size) {
  std::size_t& wanted = window->second.wanted;
  if (wanted == 0) blocked_.push_back(window);
  wanted = wanted == 0 ? size : std::min(wanted, size);
  return {Errc::kWouldBlock,
          total_bytes_ + size > kTotalBytesMax ? "96 MiB of messages are queued on all channels"
                                               : "the channel's send window is full",
          "wait until it is writable"};
}

// Charges `size` bytes to the window, and returns the batch to append them to.
ByteVector& SendQueue::batch_for(Windows::iterator window, std::size_t size) {
  const auto& [kind, peer, channel] = window->first;
  Window& state = window->second;
  const bool is_open = state.last_call > sealed_ && kind != Kind::kReply;
  if (!is_open || state.last_batch->size() + size > broker::kSendBatchBytes) {
    const auto bytes = std::make_shared<ByteVector>();
    bytes->reserve(is_open ? std::max(size, broker::kSendBatchBytes) : size);
    state.last_call = ++last_call_;
    state.last_batch = bytes.get();
    batches_.emplace_hint(batches_.end(), last_call_, Batch{window, bytes});
    commands_.emplace_back(broker::Send{last_call_, kind, peer, channel, bytes});
    size += broker::kBatchOverheadBytes;
  }
  state.bytes += size;
  total_bytes_ += size;
  return *state.last_batch;
}

// --- Other commands

Result<void, Error> SendQueue::call(broker::Call command) {
  auto lock = lock_if_open();
  if (!lock) return Fail(lock.error());
  const std::size_t cost = command.data->size() + broker::kBatchOverheadBytes;
  if (call_bytes_ + cost > kTotalBytesMax) {
    return Fail(Error{Errc::kWouldBlock, "96 MiB of requests and acknowledged messages are queued",
                      "wait for some to complete"});
  }
  call_bytes_ += cost;
  sealed_ = last_call_;  // later messages must not overtake this one
  commands_.emplace_back(std::move(command));
  wake(*lock);
  return {};
}

void SendQueue::push(broker::Command command) {
  if (executor_->is_forked()) return;
  Guard lock(mutex_);
  if (error_) return;
  commands_.push_back(std::move(command));
  wake(lock);
}

// Small amounts are not worth a wakeup, and travel with the next command.
void SendQueue::push_consumed(broker::Consumed consumed, std::uint64_t connection) {
  if (executor_->is_forked()) return;
  Guard lock(mutex_);
  if (error_ || connection != connection_) return;
  consumed_bytes_ += consumed.cost;
  commands_.emplace_back(std::move(consumed));
  if (consumed_bytes_ >= broker::kReceiveWindowBytes / 4) wake(lock);
}

std::uint64_t SendQueue::connection() const {
  const Guard lock(mutex_);
  return connection_;
}

std::vector<broker::Command> SendQueue::take() {
  const Guard lock(mutex_);
  is_awake_ = false;
  sealed_ = last_call_;
  consumed_bytes_ = call_bytes_ = 0;
  return std::exchange(commands_, {});
}

// --- Settlement

void SendQueue::handle(const broker::Settled& settled) {
  Guard lock(mutex_);
  const auto batch = batches_.extract(settled.call);
  if (batch.empty()) return;
  const std::size_t cost = batch.mapped().bytes->size() + broker::kBatchOverheadBytes;
  Window& window = batch.mapped().window->second;
  total_bytes_ -= cost;
  window.bytes -= cost;
  window.peer = settled.peer;
  if (window.bytes == 0 && window.wanted == 0) windows_.erase(batch.mapped().window);
  const bool is_awaited = settled.call <= awaited_;
  unblock(lock);
  if (is_awaited) executor_->notify();
}

// Waits for more space than the sender needs, to avoid waking it for every batch. Unlocks.
void SendQueue::unblock(Guard& lock) {
  std::vector<std::pair<Id, std::string>> writable;
  std::erase_if(blocked_, [&](Windows::iterator window) {
    Window& state = window->second;
    if (!fits(window, state.wanted + state.bytes / 8)) return false;
    writable.emplace_back(state.peer, std::get<2>(window->first));
    state.wanted = 0;
    if (state.bytes == 0) windows_.erase(window);
    return true;
  });
  lock.unlock();
  for (const auto& [peer, channel] : writable) writable_.post(1, peer, channel);
  if (!writable.empty()) executor_->notify();
}

void SendQueue::handle(const broker::Undelivered& report) {
  Failures added;
  ConstBytes rest = *report.batch;
  while (const auto message = wire::pop_message(rest)) {
    ++added.count;
    if (!undelivered_.post(1 + message->data.size() / 1024, report, message->data))
      ++added.unreported;
  }
  const Guard lock(mutex_);
  failed_ += added.count;
  unreported_ += added.unreported;
  last_failure_ = report.error;
}

void SendQueue::abort(const Error& reason) {
  Guard lock(mutex_);
  if (error_ && error_->code == Errc::kClosed) return;
  error_ = reason;
  ++connection_;
  const auto batches = batches_;
  lock.unlock();
  (void)take();
  // With error_ set, no other thread modifies the windows.
  for (const auto& [id, batch] : batches) {
    const auto& [kind, peer_text, channel] = batch.window->first;
    const Id peer = batch.window->second.peer;
    if (kind != Kind::kReply)
      handle(broker::Undelivered{peer, peer_text, channel, true, reason, batch.bytes});
    handle(broker::Settled{id, peer});
  }
}

void SendQueue::reopen() {
  const Guard lock(mutex_);
  if (error_ && error_->code != Errc::kClosed) error_.reset();
}

bool SendQueue::wait_settled(Nanoseconds timeout) {
  Guard lock(mutex_);
  const std::uint64_t last = awaited_ = last_call_;
  lock.unlock();
  const auto is_settled = [&] {
    const Guard inner(mutex_);
    return batches_.empty() || batches_.begin()->first > last;
  };
  return executor_->wait_until(is_settled, timeout, Executor::Handlers::kRun);
}

Result<void, Error> SendQueue::flush(Nanoseconds timeout) {
  if (executor_->is_forked()) return Fail(node_closed_error());
  Guard lock(mutex_);
  const std::size_t known_failures = flushed_failures_;
  lock.unlock();
  const bool is_settled = wait_settled(timeout);
  lock.lock();
  if (error_ && error_->code == Errc::kClosed) return Fail(*error_);
  if (!is_settled) {
    return Fail(
        Error{Errc::kTimeout, "some messages have not been confirmed yet", "they remain queued"});
  }
  if (failed_ == known_failures) return {};
  flushed_failures_ = failed_;
  unreported_ = 0;
  Error error = last_failure_;
  error.text += " (undelivered messages: " + std::to_string(failed_ - known_failures) + ")";
  return Fail(std::move(error));
}

SendQueue::Failures SendQueue::failures() const {
  const Guard lock(mutex_);
  return {failed_ - flushed_failures_, unreported_};
}

}  // namespace ginnel::api
