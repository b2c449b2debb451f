#include "node/channels/channels.h"

#include "base/timers.h"
#include "node/channels/tail_fec.h"
#include "proto/wire/acknowledgement.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

using wire::FrameType;

// Lock messages have a control stream of their own, so that a large transfer on the other one
// cannot delay the renewal of a lock. A long list of locks is itself bulk data, and stays out of
// it.
std::uint32_t control_stream_for(wire::ControlType type, std::size_t bytes) {
  using enum wire::ControlType;
  const bool is_lease =
      (type == kLockRequest || type == kLockResponse) && bytes < kBaseKcpPacketBytes;
  return is_lease ? wire::kLeaseKcpStream : wire::kControlKcpStream;
}

// A dropped acknowledgment would make the sender wait for a message that was handled, so those have
// no limit here. MessageReceiver::read() bounds them instead.
std::size_t control_limit(std::uint32_t number, wire::ControlType type) {
  using enum wire::ControlType;
  if (number == wire::kLeaseKcpStream) return kLeaseWindowBytes;
  if (type == kMessageAck || type == kMessageNack) return SIZE_MAX;
  const bool uses_reserve =
      type == kCancel || type == kGoAway || type == kKcpStreamReset || type == kStreamReset;
  return kControlWindowBytes + (uses_reserve ? kAckReserveBytes : 0);
}

// A peer can stall thousands of streams, each with a probe timer of its own. Scans for due probes
// are therefore at least this far apart per stream, which bounds their share of the CPU.
constexpr Nanoseconds kProbeScanIntervalPerStream = std::chrono::microseconds(20);

auto find_by_key(const std::vector<KcpSendStream*>& sorted, const KcpStreamKey& key) {
  return std::ranges::lower_bound(sorted, key, std::less<>(), &KcpSendStream::key);
}

}  // namespace

Channels::Channels(const Options& options, MemoryBudget& budget)
    : options_(options), budget_(budget) {}
Channels::~Channels() = default;

// Returns null if the node has no memory for such a purpose.
TailFec* Channels::use_tail_fec() {
  const SharedBuffers* shared = budget_.node().shared();
  if (!tail_fec_ && shared) tail_fec_ = std::make_unique<TailFec>(shared->windows);
  return tail_fec_.get();
}

Channels::Control& Channels::control(std::uint32_t number) {
  auto& control = controls_[control_index(number)];
  if (control) return *control;
  const std::size_t window_bytes =
      number == wire::kLeaseKcpStream ? kLeaseWindowBytes : kControlWindowBytes + kAckReserveBytes;
  control = std::make_unique<Control>(number, static_cast<std::uint32_t>(window_bytes));
  return *control;
}

KcpSendStream* Channels::find_stream(const KcpStreamKey& key) const {
  const auto found = find_by_key(out_by_key_, key);
  return found != out_by_key_.end() && (*found)->key() == key ? *found : nullptr;
}

std::span<KcpSendStream* const> Channels::outgoing_channels() const {
  return std::span(out_by_key_).first(out_by_key_.size() - byte_stream_pool_.size);
}

void Channels::track(const KcpSendStream& kcp_stream, std::size_t outstanding_before) {
  if (wire::is_control_stream(kcp_stream.number())) return;
  if (!kcp_stream.key().is_background())
    outstanding_ = outstanding_ - outstanding_before + kcp_stream.outstanding();
  if (kcp_stream.needs_poll()) {
    sendable_.insert(kcp_stream.number());
  } else {
    sendable_.erase(kcp_stream.number());
  }
}

KcpSendStream* Channels::find_or_open_stream(const KcpStreamKey& key) {
  if (KcpSendStream* existing = find_stream(key)) return existing;
  Pool& pool = pool_of(key);
  if (!key.is_stream() && pool.size >= kChannelsMax && !close_idle_channel(pool)) return nullptr;
  invalidate_caches();
  ++pool.size;
  const std::uint32_t number = next_stream_number_++;
  std::array<std::byte, wire::KcpStreamOpen::kBytesMax> bytes{};
  Writer w(bytes);
  encode(wire::KcpStreamOpen{.kind = key.kind, .channel = key.channel, .stream = key.stream}, w);
  auto kcp_stream = std::make_unique<KcpSendStream>(number, key, w.written(), budget_);
  out_by_key_.insert(find_by_key(out_by_key_, key), kcp_stream.get());
  track(*kcp_stream, 0);
  return out_.emplace(number, std::move(kcp_stream)).first->second.get();
}

void Channels::open_stream(const KcpStreamKey& key) {
  if (has_outgoing(key)) return;
  if (KcpSendStream* opened = find_or_open_stream(key))
    opened->set_first_window(kFirstWindowSegments);
}

Channels::Pool& Channels::pool_of(const KcpStreamKey& key) {
  if (key.is_stream()) return byte_stream_pool_;
  return key.uses_reserve() ? reply_pool_ : channel_pool_;
}

bool Channels::close_idle_channel(Pool& pool) {
  const KcpSendStream* oldest = nullptr;
  for (const KcpSendStream* kcp_stream : outgoing_channels()) {
    if (&pool_of(kcp_stream->key()) != &pool || !kcp_stream->is_idle()) continue;
    if (!oldest || kcp_stream->number() < oldest->number()) oldest = kcp_stream;
  }
  pool.awaits_idle = oldest == nullptr;
  if (oldest) reset_stream(oldest->number());
  return !pool.awaits_idle;
}

void Channels::emit_writable(const KcpSendStream& kcp_stream) {
  pool_of(kcp_stream.key()).awaits_idle = false;
  events_.push_back(KcpStreamWritable{kcp_stream.key()});
}

Result<void, Channels::SendError> Channels::send(const KcpStreamKey& key, std::uint64_t id,
                                                 ConstBytes prefix, const Payload& payload) {
  if (!wire::is_valid_channel(key.channel)) {
    return Fail(SendError::kBadChannel);
  }
  const std::size_t body_size = prefix.size() + (payload ? payload->size() : 0);
  const std::size_t size = wire::kMessageHeaderBytes + body_size;
  if (size > kLargestMessageBytes) return Fail(SendError::kTooLarge);
  // A channel that finds all KCP streams in use takes over the first that becomes idle. While it
  // waits, the other channels pause, or busy ones could keep their streams forever.
  KcpSendStream* kcp_stream = pool_of(key).awaits_idle ? nullptr : find_or_open_stream(key);
  if (!kcp_stream) return Fail(SendError::kTooManyStreams);
  invalidate_caches();
  std::array<std::byte, wire::kMessageHeaderBytes> header{};
  Writer w(header);
  encode(wire::MessageHeader{static_cast<std::uint32_t>(body_size), id}, w);
  const std::size_t outstanding_before = kcp_stream->outstanding();
  if (kcp_stream->can_accept(size) && kcp_stream->push(header, prefix, payload)) {
    track(*kcp_stream, outstanding_before);
    return {};
  }
  kcp_stream->mark_blocked(size);
  return Fail(SendError::kWouldBlock);
}

void Channels::close_stream(const KcpStreamKey& key) {
  KcpSendStream* kcp_stream = find_stream(key);
  if (!kcp_stream) return;
  kcp_stream->close();
  if (kcp_stream->is_drained()) reset_stream(kcp_stream->number());
}

// The receiver releases its end too, but keeps complete messages that are still unread.
void Channels::reset_stream(std::uint32_t number) {
  invalidate_caches();
  const auto it = out_.find(number);
  (void)send_control(wire::ControlType::kKcpStreamReset,
                     wire::to_bytes(wire::KcpStreamReset{number}));
  const KcpStreamKey& key = it->second->key();
  --pool_of(key).size;
  if (!key.is_background()) outstanding_ -= it->second->outstanding();
  out_by_key_.erase(find_by_key(out_by_key_, key));
  sendable_.erase(number);
  if (tail_fec_) tail_fec_->forget_outgoing(number);
  out_.erase(it);
}

void Channels::abort_stream(const KcpStreamKey& key) {
  if (const KcpSendStream* kcp_stream = find_stream(key)) reset_stream(kcp_stream->number());
}

std::size_t Channels::send_capacity(const KcpStreamKey& key) const {
  const KcpSendStream* kcp_stream = find_stream(key);
  return kcp_stream ? kcp_stream->capacity() : 0;
}

std::size_t Channels::outstanding_data(const KcpStreamKey& key) const {
  const KcpSendStream* kcp_stream = find_stream(key);
  return kcp_stream ? kcp_stream->outstanding_data() : 0;
}

bool Channels::send_control(wire::ControlType type, ConstBytes body) {
  invalidate_caches();
  std::array<std::byte, wire::kControlHeaderBytes> header{};
  Writer(header).u8(static_cast<std::uint8_t>(type)).u32le(static_cast<std::uint32_t>(body.size()));
  const std::uint32_t number = control_stream_for(type, body.size());
  if (control_outstanding(number) + header.size() + body.size() > control_limit(number, type))
    return false;
  return control(number).out.push(header, body);
}

Result<void, Channels::Drop> Channels::handle_kcp(Instant now, FrameType type, ConstBytes body) {
  Reader r(body);
  const std::uint16_t sender = r.u16le();
  const std::uint16_t receiver = r.u16le();
  if (r.remaining() < kcp::kHeaderBytes) return Fail(Drop::kMalformed);
  if (sender != low16(options_.peer_epoch) || receiver != low16(options_.own_epoch)) {
    return Fail(Drop::kEpochMismatch);
  }
  invalidate_caches();
  const std::uint32_t number = Reader(r).u32le();  // all segments belong to one KCP stream
  while (r.remaining() > 0) {
    const auto segment = kcp::parse_segment(r);
    if (!segment || segment->conv.value() != number) return Fail(Drop::kRejected);
    const auto handled = type == FrameType::kKcpWindow ? handle_window_segment(*segment)
                                                       : handle_data_segment(now, *segment);
    if (!handled) return handled;
  }
  return {};
}

bool Channels::is_control_frame(ConstBytes body) {
  Reader r(body);
  r.u32le();  // the two epochs
  return wire::is_control_stream(r.u32le());
}

Result<void, Channels::Drop> Channels::handle_window_segment(const kcp::Segment& segment) {
  KcpSendStream* kcp_stream = find_outgoing(segment.conv.value());
  if (!kcp_stream) return Fail(Drop::kUnknownStream);
  const std::size_t outstanding_before = kcp_stream->outstanding();
  if (!kcp_stream->handle_segment(segment)) return Fail(Drop::kRejected);
  track(*kcp_stream, outstanding_before);
  after_ack(*kcp_stream);
  return {};
}

KcpSendStream* Channels::find_outgoing(std::uint32_t number) {
  if (wire::is_control_stream(number)) return &control(number).out;
  const auto found = out_.find(number);
  return found == out_.end() ? nullptr : found->second.get();
}

// May erase the stream.
void Channels::after_ack(KcpSendStream& kcp_stream) {
  if (wire::is_control_stream(kcp_stream.number())) return;
  if (tail_fec_ && kcp_stream.outstanding() == 0) tail_fec_->forget_outgoing(kcp_stream.number());
  if (kcp_stream.take_writable() || (pool_of(kcp_stream.key()).awaits_idle && kcp_stream.is_idle()))
    emit_writable(kcp_stream);
  if (kcp_stream.key().is_stream() && kcp_stream.take_progress()) emit_writable(kcp_stream);
  if (kcp_stream.is_drained()) reset_stream(kcp_stream.number());
}

std::vector<std::uint64_t> Channels::abandon_unacked() {
  std::vector<std::uint64_t> unsent;
  for (auto it = out_.begin(); it != out_.end();) {
    const KcpSendStream& kcp_stream = *(it++)->second;
    if (kcp_stream.outstanding() == 0 || kcp_stream.key().is_stream()) continue;
    if (kcp_stream.key().kind != KcpStreamKind::kReplies) kcp_stream.append_unsent_ids(unsent);
    if (kcp_stream.is_blocked() || pool_of(kcp_stream.key()).awaits_idle) emit_writable(kcp_stream);
    reset_stream(kcp_stream.number());
  }
  return unsent;
}

void Channels::handle_timeout(Instant now) {
  if (const auto due = next_timeout(); !due || *due > now) return;
  invalidate_caches();
  budget_.handle_timeout(now);
  if (tail_fec_) tail_fec_->handle_timeout(now);
  if (tail_fec_ && tail_fec_->is_empty()) tail_fec_.reset();
  if (stall_check_at_ && *stall_check_at_ <= now) release_stalled(now);
  for (const auto& control : controls_) {
    if (control) control->out.handle_timeout(now);
  }
  if (probe_at_ && *probe_at_ <= now) handle_probe_timeout(now);
}

void Channels::handle_probe_timeout(Instant now) {
  probe_at_.reset();
  for (const auto& [number, kcp_stream] : out_) {
    kcp_stream->handle_timeout(now);
    track(*kcp_stream, kcp_stream->outstanding());
    probe_at_ = earlier(probe_at_, kcp_stream->next_timeout());
  }
  if (probe_at_)
    probe_at_ = std::max(*probe_at_, now + kProbeScanIntervalPerStream * std::ssize(out_));
}

// Byte streams never wait for the budget: they make progress within their guaranteed bytes.
void Channels::handle_budget_freed() {
  invalidate_caches();
  std::vector<std::uint32_t> numbers;  // after_receive() may erase streams
  for (const Incoming* kcp_stream : incoming_channels()) numbers.push_back(kcp_stream->number());
  std::ranges::sort(numbers);
  for (const std::uint32_t number : numbers) {
    const auto found = in_.find(number);
    if (found == in_.end()) continue;
    Incoming& kcp_stream = *found->second;
    const bool was_ready = kcp_stream.is_ready();
    kcp_stream.pull();
    track(kcp_stream);
    if (!was_ready && kcp_stream.is_ready()) after_receive(kcp_stream);
  }
  for (KcpSendStream* kcp_stream : outgoing_channels()) {
    if (kcp_stream->take_writable()) emit_writable(*kcp_stream);
  }
}

std::optional<Instant> Channels::next_timeout() const {
  auto out = earlier(earlier(stall_check_at_, probe_at_), budget_.next_timeout());
  if (tail_fec_) out = earlier(out, tail_fec_->next_timeout());
  for (const auto& control : controls_) {
    if (control) out = earlier(out, control->out.next_timeout());
  }
  return out;
}

Instant Channels::last_progress(std::string_view channel) const {
  if (channel.empty()) {
    const auto& control = controls_[control_index(wire::kControlKcpStream)];
    return control ? std::max(control->progressed_at, control->out.progressed_at()) : Instant{};
  }
  Instant out{};
  for (const Incoming* kcp_stream : incoming_channels()) {
    if (kcp_stream->key->channel == channel) out = std::max(out, kcp_stream->progressed_at);
  }
  for (const KcpSendStream* kcp_stream : outgoing_channels()) {
    if (kcp_stream->key().channel == channel) out = std::max(out, kcp_stream->progressed_at());
  }
  return out;
}

}  // namespace ginnel::node
