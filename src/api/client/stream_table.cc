#include "api/client/stream_table.h"

#include <algorithm>

namespace ginnel::api {
namespace {

// A large write is split, so that the node can send each part as one chunk without copying it.
constexpr std::size_t kWriteChunkBytes = std::size_t{32} << 10;
// Smaller received chunks are merged, or their overhead would dwarf what the window accounts for.
constexpr std::size_t kReadChunkBytesMin = 1024;

Error stream_not_ready() { return {Errc::kWouldBlock, "the stream is not ready", ""}; }

}  // namespace

struct StreamTable::State {
  struct Side {
    std::shared_ptr<Listener<>> handler;
    bool is_waiting = false;  // call the handler once this side is ready
    bool is_retired = false;  // the handler's destruction is queued
    bool has_fin = false;
    std::optional<Error> error;
    std::uint64_t bytes = 0;  // that the application has read or written

    bool has_ended() const { return has_fin || error; }
  };

  // As in StreamStatus::acknowledged.
  std::uint64_t write_offset() const { return out.bytes + (out.has_fin ? 1 : 0); }
  bool is_settled(std::uint64_t offset) const { return is_outcome_known || acknowledged >= offset; }
  std::size_t backlog() const { return static_cast<std::size_t>(cost - credit); }

  std::uint64_t number = 0;
  PeerIdentity peer;
  std::string address;
  std::function<void()> waker;
  bool is_socket = false;  // see Use
  bool is_selected = false;
  bool is_closed = false;  // no further commands may be sent
  bool is_reset = false;   // by the application, which therefore knows of any loss
  bool is_error_seen = false;
  bool is_accepted = false;

  Side in;
  std::list<ByteVector> chunks;
  std::size_t read_offset = 0;  // into the first chunk
  std::uint64_t reported_read = 0;
  bool has_unread = false;  // counted in Losses

  Side out;
  std::uint64_t cost = 0;  // of all writes
  std::uint64_t credit = 0;
  std::uint64_t acknowledged = 0;
  bool is_outcome_known = false;
  bool is_fin_unneeded = false;                // the peer read everything, and has finished
  std::optional<std::uint64_t> unreported_at;  // flushes_ when it was counted as unreported
};

// --- Opening

Subscription StreamTable::listen(std::string_view channel, Listener<Stream>::Handler handler,
                                 Thread thread) {
  if (executor_->is_muted()) return Subscription(node_closed_error());
  const auto listener = Listener<Stream>::make(executor_, std::move(handler));
  const Guard lock(mutex_);
  if (acceptors_.size() >= broker::kSubscriptionsMax)
    return Subscription(Error{Errc::kLimit, "too many stream handlers (limit 16384)", ""});
  const std::uint64_t number = ++last_acceptor_;
  acceptors_.emplace(number, Acceptor{std::string(channel), listener, thread});
  out_->push(broker::StreamListen{number, std::string(channel)});
  return Subscription([weak = weak_from_this(), number, listener] {
    if (const auto self = weak.lock()) self->remove_acceptor(number);
    listener->close();
  });
}

void StreamTable::remove_acceptor(std::uint64_t number) {
  if (executor_->is_forked()) return;
  const Guard lock(mutex_);
  const auto entry = acceptors_.extract(number);
  if (!entry.empty()) out_->push(broker::StreamListen{number, entry.mapped().channel, false});
}

void StreamTable::resubscribe() {
  const Guard lock(mutex_);
  for (const auto& [number, acceptor] : acceptors_)
    out_->push(broker::StreamListen{number, acceptor.channel});
}

void StreamTable::stop_listening() {
  const Guard lock(mutex_);
  for (const auto& [number, acceptor] : acceptors_)
    out_->push(broker::StreamListen{number, acceptor.channel, false});
}

Stream StreamTable::adopt(std::uint64_t number, const PeerIdentity& peer, std::string channel,
                          std::uint64_t early_bytes, Use use, bool is_selected) {
  const auto state = std::make_shared<State>();
  state->number = number;
  state->peer = peer;
  state->out.bytes = early_bytes;
  state->is_socket = use == Use::kSocket;
  state->is_selected = is_selected;
  Stream stream(std::shared_ptr<StreamHandle>(
      new StreamHandle{shared_from_this(), state, peer.id, std::move(channel)}));
  const Guard lock(mutex_);
  streams_.emplace(number, state);
  return stream;
}

// A stream that reaches no handler is reset when its only handle is destroyed.
void StreamTable::accept(const broker::StreamAccepted& accepted) {
  Guard lock(mutex_);
  const auto it = acceptors_.find(accepted.listener);
  const Acceptor acceptor = it == acceptors_.end() ? Acceptor() : it->second;
  lock.unlock();
  Stream stream = adopt(accepted.stream, accepted.peer, acceptor.channel);
  lock.lock();
  State& state = *streams_.at(accepted.stream);
  state.is_accepted = true;
  state.address = accepted.address;
  if (!state.address.empty()) ++callers_[state.address].streams;
  record_caller(state);
  lock.unlock();
  if (acceptor.thread == Thread::kIo) {
    acceptor.listener->call(stream);
  } else if (acceptor.listener) {
    acceptor.listener->post(1, std::move(stream));
  }
}

void StreamTable::apply(State& stream, const broker::StreamIdentity& identity) {
  stream.peer = identity.peer;
  record_caller(stream);
}

// All streams of a peer share the entry, or an idle one would preserve the tags that it has lost.
void StreamTable::record_caller(const State& stream) {
  if (!stream.address.empty()) callers_.at(stream.address).identity = stream.peer;
}

// A server may still be handling a request whose connection has ended, so the entry lingers. It
// must not do so for long, since nothing updates it if the peer is revoked or loses a tag.
void StreamTable::release_caller(const State& stream) {
  constexpr Nanoseconds kCallerLinger = 5s;
  if (stream.address.empty()) return;
  const Instant now = executor_->now();
  Caller& caller = callers_.at(stream.address);
  --caller.streams;
  caller.expiry = now + kCallerLinger;
  if (now < next_caller_sweep_) return;
  next_caller_sweep_ = now + kCallerLinger;
  std::erase_if(callers_, [&](const auto& entry) { return !entry.second.is_current(now); });
}

std::optional<PeerIdentity> StreamTable::caller_at(const std::string& address) const {
  const Guard lock(mutex_);
  const auto it = callers_.find(address);
  if (it == callers_.end() || !it->second.is_current(executor_->now())) return std::nullopt;
  return it->second.identity;
}

std::string StreamTable::address(const State& stream) const {
  const Guard lock(mutex_);
  return stream.address;
}

PeerIdentity StreamTable::identity(const State& stream) const {
  const Guard lock(mutex_);
  return stream.peer;
}

void StreamTable::handle(broker::StreamNotification notification) {
  std::visit(
      [this]<class Type>(Type& value) {
        if constexpr (std::same_as<Type, broker::StreamAccepted>) {
          accept(value);
        } else if constexpr (!std::same_as<Type, std::monostate>) {
          const Guard lock(mutex_);
          const auto it = streams_.find(value.stream);
          if (it != streams_.end()) return this->apply(*it->second, value);
          // The daemon was too slow, and the call that opened this stream has timed out.
          out_->push(broker::StreamClose{value.stream});
        }
      },
      notification);
}

// --- Writing

Result<std::size_t, Error> StreamTable::write(State& stream, ConstBytes data) {
  if (executor_->is_forked()) return Fail(node_closed_error());
  std::size_t accepted = 0;
  const Guard lock(mutex_);
  if (stream.out.error) return Fail(reveal(stream, *stream.out.error));
  if (stream.out.has_fin) return Fail(Error{Errc::kClosed, "the stream is closed for writing", ""});
  const std::size_t window = broker::stream_window(backlog_);
  while (accepted < data.size() && stream.backlog() < window) {
    const std::size_t size = std::min({data.size() - accepted, kWriteChunkBytes, window});
    push_write(stream, data.subspan(accepted, size));
    accepted += size;
  }
  if (accepted > 0 || data.empty()) return accepted;
  stream.out.is_waiting = true;
  return Fail(stream_not_ready());
}

Result<void, Error> StreamTable::finish(State& stream) {
  if (executor_->is_forked()) return Fail(node_closed_error());
  const Guard lock(mutex_);
  if (stream.is_fin_unneeded && !stream.is_closed) return {};
  if (stream.out.error) return Fail(reveal(stream, *stream.out.error));
  if (!std::exchange(stream.out.has_fin, true)) push_write(stream, {});
  signal(stream);
  executor_->recheck();  // see is_serving()
  return {};
}

void StreamTable::push_write(State& stream, ConstBytes data) {
  broker::StreamWrite command{stream.number, out_->copy(data)};
  stream.out.bytes += data.size();
  stream.cost += command.cost();
  backlog_ += command.cost();
  out_->push(std::move(command));
}

void StreamTable::credit_writes(State& stream, std::uint64_t credit) {
  backlog_ -= stream.backlog();
  stream.credit = std::clamp(credit, stream.credit, stream.cost);
  backlog_ += stream.backlog();
}

void StreamTable::apply(State& stream, const broker::StreamStatus& status) {
  credit_writes(stream, status.credit);
  stream.acknowledged = status.acknowledged;
  if (status.peer_read) {
    const Error reason =
        status.error.value_or(Error{Errc::kCancelled, "the peer has closed the stream", ""});
    const bool is_all_read = *status.peer_read == stream.out.bytes;
    if (!is_all_read) record_undelivered(stream, reason);
    stream.is_outcome_known = true;
    stream.is_fin_unneeded |= is_all_read && (!status.error || stream.in.has_fin);
    const bool is_complete = is_all_read && stream.out.has_fin && !status.error;
    if (!is_complete && !stream.out.error) {
      stream.out.error = reason;
      stream.out.is_waiting = true;
    }
  }
  signal(stream);
}

std::size_t StreamTable::unacknowledged(const State& stream) const {
  if (executor_->is_forked()) return 0;
  const Guard lock(mutex_);
  const std::uint64_t written = stream.out.bytes;
  return static_cast<std::size_t>(written - std::min(stream.acknowledged, written));
}

std::size_t StreamTable::size() const {
  const Guard lock(mutex_);
  return streams_.size();
}

// --- Reading

void StreamTable::apply(State& stream, broker::StreamData& received) {
  ByteVector& data = received.data;
  if (stream.is_closed) {
    if (!data.empty()) record_unread(stream);
    return;
  }
  if (data.empty()) {
    stream.in.has_fin = !received.error;
    stream.in.error = received.error;
    stream.in.is_waiting = true;
    report_consumed(stream);
  } else if (!stream.chunks.empty() && stream.chunks.back().size() < kReadChunkBytesMin) {
    stream.chunks.back().insert(stream.chunks.back().end(), data.begin(), data.end());
  } else {
    stream.chunks.push_back(std::move(data));
  }
  signal(stream);
}

Result<std::size_t, Error> StreamTable::read(State& stream, Bytes buffer) {
  if (executor_->is_forked()) return Fail(node_closed_error());
  std::size_t count = 0;
  const Guard lock(mutex_);
  while (count < buffer.size() && !stream.chunks.empty()) {
    const ConstBytes rest = ConstBytes(stream.chunks.front()).subspan(stream.read_offset);
    const std::size_t size = std::min(rest.size(), buffer.size() - count);
    std::copy_n(rest.begin(), size, buffer.subspan(count).begin());
    count += size;
    stream.read_offset += size;
    if (size < rest.size()) break;
    stream.chunks.pop_front();
    stream.read_offset = 0;
  }
  stream.in.bytes += count;
  if (count > 0 && stream.chunks.empty() && stream.in.has_ended())
    executor_->recheck();  // see is_serving()
  report_consumed(stream);
  if (count > 0 || buffer.empty()) return count;
  if (stream.in.error) return Fail(reveal(stream, *stream.in.error));
  if (stream.in.has_fin) return count;
  stream.in.is_waiting = true;
  return Fail(stream_not_ready());
}

// Small amounts are not worth a command, unless they could fill a reduced window or are the last.
void StreamTable::report_consumed(State& stream) {
  std::size_t threshold = broker::kStreamWindowBytes / 4;
  if (stream.chunks.empty()) threshold = stream.in.has_fin ? 1 : broker::kReducedStreamWindowBytes;
  if (stream.is_closed || stream.in.bytes - stream.reported_read < threshold) return;
  stream.reported_read = stream.in.bytes;
  out_->push(broker::StreamConsumed{stream.number, stream.in.bytes});
}

// --- Readiness

void StreamTable::set_handler(State& stream, Direction direction, std::function<void()> handler) {
  if (executor_->is_forked()) return;
  auto listener = handler ? Listener<>::make(executor_, std::move(handler)) : nullptr;
  Guard lock(mutex_);
  if (is_closed_) return;
  State::Side& side = direction == Direction::kRead ? stream.in : stream.out;
  side.handler.swap(listener);
  side.is_retired = false;
  side.is_waiting = true;
  signal(stream);
  lock.unlock();
  if (listener) listener->close();
}

void StreamTable::set_waker(State& stream, std::function<void()> waker) {
  const Guard lock(mutex_);
  stream.waker = std::move(waker);
  stream.is_socket = true;
}

StreamTable::Status StreamTable::status(const State& stream) const {
  const Guard lock(mutex_);
  return {stream.in.error ? stream.in.error : stream.out.error, stream.in.has_fin, stream.out.bytes,
          stream.is_selected};
}

// Once no call can block any more, this destroys the handlers, which may hold the last handle.
void StreamTable::signal(State& stream) {
  if (is_closed_) return;  // the executor would run tasks on this thread
  if (stream.waker) stream.waker();
  const bool has_ended = stream.in.has_ended() && stream.out.has_ended();
  const auto update = [&](State::Side& side, bool is_ready) {
    const auto& handler = side.handler;
    if (!handler) return;
    const bool is_due = (is_ready || side.has_ended()) && std::exchange(side.is_waiting, false);
    if (is_due && !handler->has_queued()) handler->post(1);
    if (has_ended && !std::exchange(side.is_retired, true))
      executor_->dispatch(handler.get(), [handler] { handler->close(); });
  };
  update(stream.in, !stream.chunks.empty());
  update(stream.out, stream.backlog() <= broker::stream_window(backlog_) / 2);
}

// --- Closing

void StreamTable::reset(State& stream) {
  if (executor_->is_forked()) return;
  const Guard lock(mutex_);
  if (stream.out.has_fin && stream.in.has_fin && stream.chunks.empty()) return;
  stream.is_reset = stream.is_outcome_known = true;
  close(stream, reveal(stream, {Errc::kClosed, "the stream was reset", ""}));
}

void StreamTable::release(State& stream) {
  if (executor_->is_forked()) return;
  Guard lock(mutex_);
  const std::array handlers{std::move(stream.in.handler), std::move(stream.out.handler)};
  close(stream, {Errc::kCancelled, "a stream was destroyed before finish()", ""});
  detached_.erase(&stream);
  lock.unlock();
  for (const auto& handler : handlers) {
    if (handler) handler->close();
  }
}

void StreamTable::close_all() {
  const Guard lock(mutex_);
  for (const auto& [number, stream] : streams_) close(*stream, node_closed_error());
  for (State* stream : std::exchange(detached_, {})) close(*stream, node_closed_error());
}

void StreamTable::close(State& stream, const Error& reason) {
  if (!std::exchange(stream.is_closed, true))
    out_->push(broker::StreamClose{stream.number, stream.in.bytes, stream.is_reset});
  if (!std::exchange(stream.chunks, {}).empty()) record_unread(stream);
  if (!stream.out.has_fin && !stream.is_settled(stream.write_offset())) {
    record_undelivered(stream, reason);
    (void)reveal(stream, reason);  // the reader gets an error, so this needs no warning
  }
  for (State::Side* side : {&stream.in, &stream.out}) {
    side->is_waiting |= !side->has_ended();
    side->error = reason;
  }
  signal(stream);
  executor_->recheck();  // see is_serving() and until_settled()
}

void StreamTable::apply(State& stream, const broker::StreamRemoved& removed) {
  credit_writes(stream, stream.cost);
  release_caller(stream);
  streams_.erase(removed.stream);
}

// After the loss of the daemon, the data that has arrived stays readable.
void StreamTable::abort(const Error& reason) {
  const bool is_permanent = reason.code == Errc::kClosed;
  if (is_permanent) close_all();
  const Error error = is_permanent ? reason : Error{Errc::kUnreachable, reason.text, reason};
  const Guard lock(mutex_);
  for (const auto& [number, stream] : std::exchange(streams_, {})) {
    stream->is_closed = true;
    credit_writes(*stream, stream->cost);
    release_caller(*stream);
    if (!stream->is_settled(stream->write_offset())) record_undelivered(*stream, error);
    if (!stream->chunks.empty()) detached_.insert(stream.get());
    for (State::Side* side : {&stream->in, &stream->out}) {
      if (side->error || (side == &stream->in && side->has_fin)) continue;
      side->error = error;
      side->is_waiting = true;
    }
    signal(*stream);
  }
  is_closed_ |= is_permanent;
}

// --- Losses

void StreamTable::record_undelivered(State& stream, const Error& reason) {
  if (std::exchange(stream.is_outcome_known, true)) return;
  if (stream.is_socket && (reason.code != Errc::kClosed || stream.acknowledged >= stream.out.bytes))
    return;
  ++losses_.undelivered;
  last_failure_ = reason;
  if (stream.is_error_seen) return;
  ++losses_.unreported;
  stream.unreported_at = flushes_;
}

void StreamTable::record_unread(State& stream) {
  if (stream.is_reset || stream.is_socket) return;
  if (!std::exchange(stream.has_unread, true)) ++losses_.unread;
}

// Returns `error`, and notes that the application now knows of the stream's failure.
Error StreamTable::reveal(State& stream, const Error& error) {
  if (std::exchange(stream.unreported_at, std::nullopt) == flushes_) --losses_.unreported;
  stream.is_error_seen = true;
  return error;
}

Executor::Condition StreamTable::until_settled() const {
  std::vector<std::pair<std::shared_ptr<State>, std::uint64_t>> awaited;
  const Guard lock(mutex_);
  for (const auto& [number, stream] : streams_)
    awaited.emplace_back(stream, stream->write_offset());
  return [this, awaited = std::move(awaited)] {
    const Guard inner(mutex_);
    return std::ranges::all_of(
        awaited, [](const auto& entry) { return entry.first->is_settled(entry.second); });
  };
}

bool StreamTable::is_serving() const {
  const Guard lock(mutex_);
  return std::ranges::any_of(streams_, [](const auto& entry) {
    const State& stream = *entry.second;
    const bool has_ended = stream.in.has_ended() && stream.out.has_ended() && stream.chunks.empty();
    return stream.is_accepted && !has_ended;
  });
}

Result<void, Error> StreamTable::take_failure() {
  const Guard lock(mutex_);
  if (losses_.undelivered == 0) return {};
  Error error = last_failure_;
  error.text += " (streams with undelivered data: " + std::to_string(losses_.undelivered) + ")";
  losses_.undelivered = losses_.unreported = 0;
  ++flushes_;
  return Fail(std::move(error));
}

StreamTable::Losses StreamTable::losses() const {
  const Guard lock(mutex_);
  return losses_;
}

}  // namespace ginnel::api
