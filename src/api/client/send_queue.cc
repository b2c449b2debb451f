#include "api/client/send_queue.h"

namespace ginnel::api {

Result<std::string, Error> to_header_block(const Headers& headers, std::size_t data_bytes) {
  if (headers.empty()) return std::string();
  for (const auto& [name, value] : headers) {
    if (wire::is_valid_header(name, value)) continue;
    if (wire::is_valid_header(name, {}))
      return Fail(Error{Errc::kUsage, "the header " + name + " has a control character", ""});
    return Fail(Error{Errc::kUsage, "a header name must be 1 to 255 printable ASCII characters",
                      "spaces and colons are not allowed"});
  }
  std::string block = wire::encode_headers(headers);
  if (headers.size() > wire::kHeadersMax || block.size() > wire::kHeaderBlockBytesMax)
    return Fail(Error{Errc::kTooLarge, "more than 128 headers, or more than 16 KiB of them", ""});
  if (block.size() + data_bytes > wire::kMessageBytesMax)
    return Fail(Error{Errc::kTooLarge, "the message and its headers exceed 16 MiB", ""});
  return block;
}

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
                                    ConstBytes data, std::string_view headers) {
  auto lock = lock_if_open();
  if (!lock) return Fail(lock.error());
  const std::size_t size = wire::batched_size(data.size(), headers);
  const auto window = find_window(kind, peer, channel);
  if (!fits(window, size)) return Fail(block(window, size));
  wire::append_message(batch_for(window, size), data, headers);
  wake(*lock);
  return {};
}

// A failure is always accepted, since nothing would retry it.
Result<void, Error> SendQueue::reply(const broker::Deliver& request, std::uint64_t connection,
                                     const wire::Reply& reply) {
  const bool is_success = reply.code == wire::ReplyCode::kOk;
  if (executor_->is_forked()) return Fail(node_closed_error());
  if (is_success && reply.data.size() > wire::kMessageBytesMax)
    return Fail(Error{Errc::kTooLarge, "reply exceeds 16 MiB", ""});
  Guard lock(mutex_);
  if (error_) return Fail(*error_);
  if (connection != connection_)
    return Fail(Error{Errc::kClosed, "the daemon has restarted since the request arrived", ""});
  const auto window = find_window(Kind::kReply, request.from.text(), request.channel);
  window->second.peer = request.from;
  const std::size_t size = 1 + reply.headers.size() + reply.data.size();
  if (is_success && !fits(window, size)) return Fail(block(window, size));
  add_batch(window, broker::make_payload(wire::encode_reply(reply)), request.delivery);
  window->second.replies_queued_at.push_back(executor_->now());
  wake(lock);
  return {};
}

// A few late replies indicate packet loss rather than a queue.
Nanoseconds SendQueue::reply_delay(Instant now, const broker::Deliver& request) const {
  const Guard lock(mutex_);
  if (total_bytes_ < broker::kReducedWindowBytes) return 0ns;
  const auto it = windows_.find(WindowKey(Kind::kReply, request.from.text(), request.channel));
  if (it == windows_.end() || it->second.bytes < broker::kReducedWindowBytes) return 0ns;
  return std::max(now - it->second.replies_queued_at.front() - it->second.min_reply_time, 0ns);
}

SendQueue::Windows::iterator SendQueue::find_window(Kind kind, std::string_view peer,
                                                    std::string_view channel) {
  const auto it = windows_.find(std::tuple(kind, peer, channel));
  return it != windows_.end() ? it : windows_.try_emplace(WindowKey(kind, peer, channel)).first;
}

bool SendQueue::fits(Windows::iterator window, std::size_t size, std::size_t margin) const {
  const Kind kind = std::get<Kind>(window->first);
  const bool is_for_calls = kind == Kind::kReply || kind == kCallKind;
  return broker::fits_window({window->second.bytes + margin, total_bytes_},
                             is_for_calls ? broker::kCallWindowBytes : broker::kMessageWindowBytes,
                             size);
}

Error SendQueue::block(Windows::iterator window, std::size_t size) {
  std::size_t& wanted = window->second.wanted;
  if (wanted == 0) blocked_.push_back(window);
  wanted = wanted == 0 ? size : std::min(wanted, size);
  return {Errc::kWouldBlock,
          total_bytes_ + size > broker::kProgramBytesMax
              ? "96 MiB of messages are queued on all channels"
              : "the channel's send window is full",
          "wait until it is writable"};
}

// Charges `size` bytes to the window, and returns the batch to append them to.
ByteVector& SendQueue::batch_for(Windows::iterator window, std::size_t size) {
  Window& state = window->second;
  const bool is_open = state.last_call > sealed_;
  if (!is_open || state.last_batch->size() + size > wire::kBatchBytesMax) {
    const auto bytes =
        pool_->share(pool_->take(is_open ? std::max(size, wire::kBatchBytesMax) : size));
    add_batch(window, bytes);
    state.last_call = last_call_;
    state.last_batch = bytes.get();
  }
  charge(window, size);
  return *state.last_batch;
}

void SendQueue::add_batch(Windows::iterator window, broker::Payload bytes, std::uint64_t delivery) {
  const auto& [kind, peer, channel] = window->first;
  charge(window, bytes->size() + wire::kParcelOverheadBytes);
  batches_.emplace_hint(batches_.end(), ++last_call_, Batch{window, bytes});
  commands_.emplace_back(broker::Send{last_call_, kind, peer, channel, std::move(bytes), delivery});
}

void SendQueue::charge(Windows::iterator window, std::size_t cost) {
  window->second.bytes += cost;
  total_bytes_ += cost;
}

void SendQueue::release(Windows::iterator window, std::size_t cost) {
  total_bytes_ -= cost;
  window->second.bytes -= cost;
  if (window->second.bytes == 0 && window->second.wanted == 0) windows_.erase(window);
}

// --- Other commands

Result<void, Error> SendQueue::call(broker::Call command) {
  auto lock = lock_if_open();
  if (!lock) return Fail(lock.error());
  if (command.sends_parcel()) {
    const std::size_t cost =
        command.data->size() + command.headers.size() + broker::kCallOverheadBytes;
    const auto window = find_window(kCallKind, command.peer, command.channel);
    if (!fits(window, cost)) return Fail(block(window, cost));
    charge(window, cost);
    call_costs_.emplace(command.call, std::pair(window, cost));
    sealed_ = last_call_;  // later messages must not overtake this one
  }
  commands_.emplace_back(std::move(command));
  wake(*lock);
  return {};
}

void SendQueue::finish_call(std::uint64_t call) {
  Guard lock(mutex_);
  const auto entry = call_costs_.extract(call);
  if (entry.empty()) return;
  release(entry.mapped().first, entry.mapped().second);
  unblock(lock);
}

void SendQueue::drop_call(std::uint64_t call) {
  const Guard lock(mutex_);
  std::erase_if(commands_, [&](const broker::Command& command) {
    const auto* queued = std::get_if<broker::Call>(&command);
    return queued && queued->call == call;
  });
}

void SendQueue::push(broker::Command command, std::optional<std::uint64_t> connection) {
  if (executor_->is_forked()) return;
  Guard lock(mutex_);
  if (error_ || connection.value_or(connection_) != connection_) return;
  commands_.push_back(std::move(command));
  wake(lock);
}

std::uint64_t SendQueue::connection() const {
  const Guard lock(mutex_);
  return connection_;
}

void SendQueue::trim_pool() {
  if (!pool_->is_active()) return;
  pool_->trim(executor_->now());
  const auto due = pool_->next_timeout();
  if (!due || trim_timer_) return;
  trim_timer_.emplace(executor_, *due, [this] {
    trim_timer_.reset();
    trim_pool();
  });
}

std::vector<broker::Command> SendQueue::take() {
  trim_pool();
  const Guard lock(mutex_);
  is_awake_ = false;
  sealed_ = last_call_;
  return std::exchange(commands_, {});
}

// --- Settlement

void SendQueue::handle(const broker::Settled& settled) {
  Guard lock(mutex_);
  const auto batch = batches_.extract(settled.call);
  if (batch.empty()) return;
  const auto& [window, bytes] = batch.mapped();
  Window& state = window->second;
  state.peer = settled.peer;
  if (!state.replies_queued_at.empty()) {
    state.min_reply_time =
        std::min(state.min_reply_time, executor_->now() - state.replies_queued_at.front());
    state.replies_queued_at.pop_front();
  }
  release(window, bytes->size() + wire::kParcelOverheadBytes);
  unblock(lock);
}

// Waits for more space than the sender needs, to avoid waking it for every batch. Unlocks.
void SendQueue::unblock(Guard& lock) {
  std::vector<std::pair<Id, std::string>> writable;
  std::erase_if(blocked_, [&](Windows::iterator window) {
    Window& state = window->second;
    if (!fits(window, state.wanted, state.bytes / 8)) {
      if (fits(window, state.wanted)) notify_later();
      return false;
    }
    writable.emplace_back(state.peer, std::get<2>(window->first));
    state.wanted = 0;
    if (state.bytes == 0) windows_.erase(window);
    return true;
  });
  lock.unlock();
  for (const auto& [peer, channel] : writable) writable_.post(1, peer, channel);
  if (!writable.empty()) executor_->notify();
}

// The receiver may stop reading before there is more space, and a blocked send that fits must not
// wait for it. Needs the mutex.
void SendQueue::notify_later() {
  if (notify_timer_) return;
  notify_timer_.emplace(executor_, executor_->now() + kUnblockDelayMax, [this] {
    Guard lock(mutex_);
    notify_timer_.reset();
    lock.unlock();
    executor_->notify();
  });
}

void SendQueue::handle(const broker::Undelivered& report) {
  Failures added;
  ConstBytes rest = *report.batch;
  for (ConstBytes start = rest; wire::pop_message(rest); start = rest) {
    ++added.count;
    if (!undelivered_.post(1 + (start.size() - rest.size()) / 1024, report, start))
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
  executor_->notify();  // a blocked send fails now, even if calls still fill its window
}

void SendQueue::reopen() {
  const Guard lock(mutex_);
  if (error_ && error_->code != Errc::kClosed) error_.reset();
}

SendQueue::Mark SendQueue::mark() const {
  const Guard lock(mutex_);
  return {last_call_, flushed_failures_};
}

bool SendQueue::is_settled(const Mark& mark) const {
  const Guard lock(mutex_);
  return batches_.empty() || batches_.begin()->first > mark.last_call;
}

Result<void, Error> SendQueue::take_failure(const Mark& mark) {
  const Guard lock(mutex_);
  if (error_ && error_->code == Errc::kClosed) return Fail(*error_);
  if (!batches_.empty() && batches_.begin()->first <= mark.last_call) {
    const auto& [kind, peer, channel] = batches_.begin()->second.window->first;
    return Fail(Error{Errc::kTimeout,
                      (peer.empty() ? "a subscriber" : peer) +
                          " has not confirmed the messages on channel " + channel + " yet",
                      "they remain queued"});
  }
  if (failed_ == mark.known_failures) return {};
  flushed_failures_ = failed_;
  unreported_ = 0;
  Error error = last_failure_;
  error.text += " (undelivered messages: " + std::to_string(failed_ - mark.known_failures) + ")";
  return Fail(std::move(error));
}

SendQueue::Failures SendQueue::failures() const {
  const Guard lock(mutex_);
  return {failed_ - flushed_failures_, unreported_};
}

}  // namespace ginnel::api
