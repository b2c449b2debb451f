// A stream is a pair of KCP streams that share a number chosen by the initiator. The responder
// accepts by opening the reverse direction, or rejects with STREAM_RESET.
//
// Data is sent in messages of up to kStreamChunkBytes, and an empty message is the FIN. A sender
// releases its KCP stream once the FIN is acknowledged. A reader ends its direction with
// STREAM_RESET, which carries the number of bytes that its application has read.
#include "node/messaging/streams.h"

#include <ginnel/remedy.h>

#include <algorithm>

#include "base/problem_ids.h"
#include "node/messaging/parcel_table.h"
#include "proto/wire/acknowledgement.h"
#include "proto/wire/port_stream.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

using Code = wire::StreamReset::Code;

// An open to kAnyAlias waits this long for a listener that is just starting.
constexpr Nanoseconds kStreamListenerGrace = 3s;
constexpr Nanoseconds kStreamListenerPollInterval = 200ms;
// Then another listener is tried. It grows with each attempt, so that slow paths still succeed.
constexpr Nanoseconds kStreamAttemptTimeout = 1s;

KcpStreamKey outgoing_key(const StreamId& id, const std::string& channel) {
  return {id.locally_initiated ? KcpStreamKind::kStream : KcpStreamKind::kStreamReverse, channel,
          id.number};
}

KcpStreamKey incoming_key(const StreamId& id, const std::string& channel) {
  return {id.locally_initiated ? KcpStreamKind::kStreamReverse : KcpStreamKind::kStream, channel,
          id.number};
}

Error reset_error(Code code, const std::string& channel) {
  switch (code) {
    case Code::kNotServed:
      return {Errc::kNotServed, "the peer has no stream handler for channel " + channel, ""};
    case Code::kRejected: return {Errc::kRefused, "the peer has reached its connection limit", ""};
    case Code::kPeerTimeout: return {Errc::kUnreachable, "the peer abandoned the stream", ""};
    case Code::kDenied:
      return {Errc::kDenied, "denied by the peer's access rules", hints::kShowPeerPolicy};
    case Code::kStopped: return {Errc::kCancelled, "the peer has closed the stream", ""};
    case Code::kApplication: break;
  }
  return {Errc::kCancelled, "the peer reset the stream", ""};
}

// Returns the number of bytes that the window has accepted.
std::size_t send_chunks(Channels& channels, const KcpStreamKey& kcp_stream, ConstBytes data,
                        const Payload& owner) {
  const std::size_t total = data.size();
  while (!data.empty()) {
    const std::size_t capacity = std::max<std::size_t>(channels.send_capacity(kcp_stream), 1);
    const ConstBytes chunk = data.first(std::min({data.size(), kStreamChunkBytes, capacity}));
    const auto sent = owner && owner->size() == chunk.size()
                          ? channels.send(kcp_stream, 0, {}, owner)
                          : channels.send(kcp_stream, 0, chunk);
    if (!sent) break;
    data = data.subspan(chunk.size());
  }
  return total - data.size();
}

Error would_block() { return {Errc::kWouldBlock, "the stream is not ready", ""}; }
Error stream_closed_error() { return {Errc::kClosed, "the stream was reset", ""}; }

}  // namespace

// --- Opening

void Streams::open(Instant now, std::uint64_t call, std::string_view peer, std::string_view channel,
                   Nanoseconds timeout, std::set<Id> avoided) {
  if (!wire::is_valid_channel(channel)) return emit(StreamOpened{call, Fail(bad_channel_error())});
  ShareUsage usage;
  for (const auto& [other_call, other] : pending_opens_) {
    const bool has_same_peer = other.peer_text == peer;
    const bool has_same_channel = other.channel == channel;
    if (has_same_peer) ++usage.of_peer;
    if (has_same_channel) ++usage.of_port;
    if (has_same_peer && has_same_channel) ++usage.of_peer_on_port;
  }
  if (pending_opens_.size() + left_for_others(usage) >= kPendingOpensMax) {
    return emit(
        StreamOpened{call, Fail(Error{Errc::kWouldBlock, "too many streams are being opened",
                                      "wait for some to complete"})});
  }
  const bool is_any = is_any_target(peer) || !names_->service_tag(peer).empty();
  const Nanoseconds grace = is_any ? kStreamListenerGrace : config_.resolve_timeout;
  PendingOpen pending{
      std::string(peer), std::string(channel), now + timeout, now + std::min(timeout, grace), {}};
  if (is_any) {
    // A node accepts a stream before it connects to the server behind the port, so only the caller
    // sees that the server has refused it or is hung. The caller then opens again, with that node
    // in `avoided`. The set does not say which node is new, so only the first refusal is counted.
    if (avoided.size() == 1) {
      const KcpStreamKey key{KcpStreamKind::kStream, pending.channel};
      subscriptions_.report_failure(now, peer, key, *avoided.begin(), Errc::kRefused);
    }
    pending.search = ListenerSearch{std::move(avoided)};
  }
  pending_opens_.emplace(call, std::move(pending));
  retry_pending_opens(now);
}

// An open to kAnyAlias gives up on a slow listener, which may still accept, so two servers could
// get its data. Only the protocol of ports uses early data.
void Streams::offer_early_data(std::uint64_t call, std::uint64_t offset, ConstBytes data) {
  const auto found = pending_opens_.find(call);
  if (found == pending_opens_.end()) return;
  PendingOpen& pending = found->second;
  ByteVector& kept = pending.early_data;
  if (pending.search || !wire::PortChannel::parse(pending.channel) || offset != kept.size()) return;
  data = data.first(std::min({data.size(), wire::kEarlyBytesMax - kept.size(),
                              kEarlyBytesPerNodeMax - early_bytes_kept_}));
  early_bytes_kept_ += data.size();
  kept.insert(kept.end(), data.begin(), data.end());
  send_early_data(pending);
}

void Streams::send_early_data(const PendingOpen& pending) {
  if (!pending.id || pending.early_data.empty()) return;
  // Without keys, a handshake comes first, and may show that the peer has restarted. An open
  // without data is then repeated, but one with data must fail (see fail_all()). So the data waits.
  const Session* const session = find(pending.id->peer);
  if (!session || !session->has_key_pair || !session->is_ready()) return;
  Stream& stream = streams_.at(*pending.id);
  if (stream.peer_read) return;  // a refusal has overtaken the acceptance
  const ConstBytes unsent =
      ConstBytes(pending.early_data).subspan(static_cast<std::size_t>(stream.bytes_written));
  Channels* const channels = unsent.empty() ? nullptr : use_channels(*pending.id);
  if (!channels) return;
  stream.bytes_written +=
      send_chunks(*channels, outgoing_key(*pending.id, stream.channel), unsent, nullptr);
}

PendingOpen Streams::take_pending_open(PendingOpens::iterator it) {
  early_bytes_kept_ -= it->second.early_data.size();
  return std::move(pending_opens_.extract(it).mapped());
}

void Streams::complete_open(std::uint64_t call, Result<StreamId, Error> result) {
  const auto it = pending_opens_.find(call);
  if (!result && it->second.id) retire(*it->second.id);
  const auto early_bytes = static_cast<std::size_t>(
      result && !result->is_local ? streams_.at(*result).bytes_written : 0);
  const bool is_selected = take_pending_open(it).search.has_value();
  emit(StreamOpened{call, std::move(result), early_bytes, is_selected});
}

// Ends the open, unless there is something else to try: this node's own port, or another listener
// for kAnyAlias.
void Streams::fail_attempt(std::uint64_t call, const Error& reason) {
  if (reason.code == Errc::kNotServed && open_own_port(call)) return;
  PendingOpen& pending = pending_opens_.at(call);
  if (!pending.search || !pending.search->choice) return complete_open(call, Fail(reason));
  if (pending.id) retire(*std::exchange(pending.id, std::nullopt));
  ListenerSearch& search = *pending.search;
  search.rejected_by.insert(*std::exchange(search.choice, std::nullopt));
  search.rejection = reason;
  search.review_at = Instant();
}

// Listeners take turns. Unlike a call, a stream has no load: a server that accepts each stream and
// closes it at once would have the fewest open ones, and look the same as one that is fast.
std::optional<Id> Streams::best_listener(Instant now, const PendingOpen& pending) {
  const ListenerSearch& search = *pending.search;
  const KcpStreamKey key{KcpStreamKind::kStream, pending.channel};
  auto candidates = subscriptions_.candidates(now, pending.peer_text, key);
  const auto is_excluded = [&](const auto& node) {
    return node.id == self_.id || node.has_clock_conflict || search.rejected_by.contains(node.id) ||
           subscriptions_.assess(now, node).liveness == Liveness::kGone;
  };
  std::erase_if(candidates, is_excluded);
  if (candidates.empty()) candidates = service_hosts(pending);
  std::erase_if(candidates, is_excluded);
  if (candidates.empty()) return std::nullopt;
  return subscriptions_.choose(now, key, candidates, [&](Selector<Id>::Candidate& node) {
    const int timeouts =
        search.timeouts.contains(node.member) ? search.timeouts.at(node.member) : 0;
    // A listener that has refused at least responds, so it ranks above one that has timed out.
    node.penalty = 2 * timeouts + (search.avoided.contains(node.member) ? 1 : 0);
  });
}

// Chooses a listener, or replaces one that has not responded. Returns an error to give up.
std::optional<Error> Streams::review_listener(Instant now, PendingOpen& pending) {
  ListenerSearch& search = *pending.search;
  (void)subscriptions_.coverage(now, {KcpStreamKind::kStream, pending.channel});
  if (search.choice) {
    ++search.timeouts[*search.choice];
    subscriptions_.report_silence(now, *search.choice, search.chosen_at);
  }
  if (const auto best = best_listener(now, pending); best && best != search.choice) {
    if (pending.id) {
      send_reset(*pending.id, pending.channel, Code::kApplication);
      retire(*std::exchange(pending.id, std::nullopt));
    }
    search.choice = best;
    search.chosen_at = now;
  }
  if (search.choice) {
    search.review_at = now + kStreamAttemptTimeout * (1 + search.timeouts[*search.choice]);
    return std::nullopt;
  }
  // No listener is left. One may be starting, so all get another chance until the grace period
  // ends. If no hub has listed the listeners yet, the open waits until its own deadline.
  search.rejected_by.clear();
  search.review_at = now + kStreamListenerPollInterval;
  const Error error = no_stream_listener_error(now, pending);
  if (now < pending.resolve_deadline || error.code == Errc::kHubUnreachable) return std::nullopt;
  return error;
}

Error Streams::no_stream_listener_error(Instant now, const PendingOpen& pending) const {
  if (pending.search->rejection) return *pending.search->rejection;
  const KcpStreamKey key{KcpStreamKind::kStream, pending.channel};
  const auto known = subscriptions_.known_listeners(now, key);
  if (!known) return known.error();
  if (auto denial = subscriptions_.denial(pending.peer_text, key)) return *std::move(denial);
  return {Errc::kNotServed,
          "no other reachable node" + subscriptions_.with_tag_of(pending.peer_text) +
              " accepts streams on channel " + pending.channel,
          ""};
}

// Does not open the KCP stream until the peer's epoch is confirmed.
std::optional<Error> Streams::try_open(Instant now, PendingOpen& pending) {
  if (pending.search && !pending.search->choice) return std::nullopt;
  const auto peer =
      names_->resolve(pending.search ? pending.search->choice->text() : pending.peer_text);
  if (!peer) {
    if ((!pending.search && names_->is_unresolvable(pending.peer_text)) ||
        pending.resolve_deadline <= now)
      return peer.error();
    return std::nullopt;
  }
  pending.peer = *peer;
  // fail_attempt() goes on to this node's own ports.
  if (*peer == self_.id && wire::PortChannel::parse(pending.channel))
    return reset_error(Code::kNotServed, pending.channel);
  if (*peer == self_.id) return Error{Errc::kUsage, "a node cannot open a stream to itself", ""};
  if (auto denied = acl_->check_stream(self_.id, *peer, {KcpStreamKind::kStream, pending.channel}))
    return denied;
  Session* session = opener_->ensure_session(now, *peer);
  if (!session) return std::nullopt;
  wake(*session);
  if (!session->is_ready() || !session->messages.channels) return std::nullopt;
  if (!has_capacity(*session, pending.channel)) return limit_error(*session, pending.channel);
  pending.id = StreamId{*peer, true, ids_.allocate()};
  session->messages.channels->open_stream(outgoing_key(*pending.id, pending.channel));
  add(*pending.id, pending.channel);
  return std::nullopt;
}

bool Streams::has_capacity(const Session& session, const std::string& channel) const {
  return quota_.has_capacity(config_.streams_max, *session.id, channel);
}

Error Streams::limit_error(const Session& session, const std::string& channel) const {
  return {Errc::kLimit,
          "this node has reached its connection limit: it has " +
              std::to_string(quota_.usage(*session.id, channel)) + " streams with this peer on " +
              channel + ", and memory for " + std::to_string(config_.streams_max) + " in total",
          "close unused streams"};
}

void Streams::add(const StreamId& id, const std::string& channel) {
  streams_.emplace(id, Stream(channel));
  quota_.add(id.peer, channel);
}

void Streams::retry_pending_opens(Instant now) {
  std::vector<std::pair<std::uint64_t, Error>> failed;
  for (auto& [call, pending] : pending_opens_) {
    std::optional<Error> error;
    // The open may have started before the policy arrived.
    if (!pending.search && !pending.peer && !names_->service_tag(pending.peer_text).empty()) {
      early_bytes_kept_ -= std::exchange(pending.early_data, {}).size();
      pending.search = ListenerSearch{};
    }
    if (pending.search && pending.search->review_at <= now) error = review_listener(now, pending);
    if (!error && !pending.id) error = try_open(now, pending);
    if (!error) send_early_data(pending);
    if (error) failed.emplace_back(call, *std::move(error));
  }
  for (const auto& [call, error] : failed) fail_attempt(call, error);
}

void Streams::handle_timeout(Instant now) {
  if (pending_opens_.empty()) return;
  retry_pending_opens(now);
  std::vector<std::uint64_t> expired;
  for (const auto& [call, pending] : pending_opens_) {
    if (pending.deadline <= now) expired.push_back(call);
  }
  for (const std::uint64_t call : expired) {
    const PendingOpen& pending = pending_opens_.at(call);
    if (pending.search && !pending.search->choice) {
      complete_open(call, Fail(no_stream_listener_error(now, pending)));
      continue;
    }
    if (pending.id) send_reset(*pending.id, pending.channel, Code::kApplication);
    if (pending.search)
      subscriptions_.report_silence(now, *pending.search->choice, pending.search->chosen_at);
    const Peer* chosen = pending.search ? directory_.find(*pending.search->choice) : nullptr;
    const std::string name = chosen ? chosen->record.name : pending.peer_text;
    complete_open(
        call,
        Fail(Error{
            Errc::kTimeout, name + " did not respond in time", Remedy::kDiagnoseTimeout, {name}}));
  }
}

Streams::PendingOpens::iterator Streams::find_pending_open(const StreamId& id) {
  return std::ranges::find_if(pending_opens_,
                              [&](const auto& entry) { return entry.second.id == id; });
}

void Streams::handle_opened(Session& session, const KcpStreamKey& kcp_stream) {
  if (!session.id) return;
  const StreamId id{*session.id, kcp_stream.kind == KcpStreamKind::kStreamReverse,
                    kcp_stream.stream};
  if (id.locally_initiated) return handle_accepted(id, kcp_stream);
  if (reset_if_denied(id, kcp_stream.channel)) return;
  if (!is_served(kcp_stream.channel)) return send_reset(id, kcp_stream.channel, Code::kNotServed);
  if (streams_.contains(id)) return;
  if (!has_capacity(session, kcp_stream.channel))
    return send_reset(id, kcp_stream.channel, Code::kRejected);
  add(id, kcp_stream.channel);
  session.messages.channels->admit_stream(kcp_stream);
  emit(StreamIncoming{id, kcp_stream.channel});
}

void Streams::handle_accepted(const StreamId& id, const KcpStreamKey& kcp_stream) {
  const auto pending = find_pending_open(id);
  // The open has already timed out, or the channel does not match.
  if (pending == pending_opens_.end() || pending->second.channel != kcp_stream.channel) {
    return send_reset(id, kcp_stream.channel, Code::kApplication);
  }
  if (Channels* channels = use_channels(id)) channels->admit_stream(kcp_stream);
  complete_open(pending->first, id);
}

void Streams::subscribe(std::string_view channel) {
  subscriptions_.add({KcpStreamKind::kStream, std::string(channel)});
  if (const auto port = wire::published_port(channel)) published_ports_.insert(*port);
}

void Streams::unsubscribe(std::string_view channel) {
  subscriptions_.remove({KcpStreamKind::kStream, std::string(channel)});
  if (const auto port = wire::published_port(channel))
    (void)published_ports_.extract(*port);  // only one entry
}

bool Streams::accept(const StreamId& id) {
  if (id.is_local) return true;
  const auto it = streams_.find(id);
  Channels* channels = it != streams_.end() && !it->second.peer_read ? use_channels(id) : nullptr;
  // The opener may have given up while the application was deciding.
  if (!channels) {
    reject(id, Code::kRejected);
    return false;
  }
  channels->open_stream(outgoing_key(id, it->second.channel));
  return true;
}

void Streams::reject(const StreamId& id, Code code) {
  if (id.is_local) return local_.reject(id, reset_error(code, ""));
  const auto it = streams_.find(id);
  if (it == streams_.end()) return;
  if (!it->second.error) send_reset(id, it->second.channel, code);
  discard_salvaged(id, it->second);
  retire(id);
}

void Streams::cancel(std::uint64_t call) {
  const auto it = pending_opens_.find(call);
  if (it == pending_opens_.end()) return;
  const PendingOpen pending = take_pending_open(it);
  if (!pending.id) return;
  send_reset(*pending.id, pending.channel, Code::kApplication);
  retire(*pending.id);
}

std::optional<Instant> Streams::next_timeout() const {
  std::optional<Instant> out;
  for (const auto& [call, pending] : pending_opens_) {
    out = earlier(out, pending.deadline);
    if (pending.search) {
      out = earlier(out, pending.search->review_at);
    } else if (!pending.id && !names_->resolve(pending.peer_text)) {
      out = earlier(out, pending.resolve_deadline);
    }
  }
  return out;
}

// --- Application interface

// Returns null without a session. Otherwise wakes it, since the caller may give it output.
Channels* Streams::use_channels(const StreamId& id) {
  Session* session = find(id.peer);
  if (!session || !session->has_streams()) return nullptr;
  wake(*session);
  return session->messages.channels.get();
}

Result<std::size_t, Error> Streams::write(const StreamId& id, ConstBytes data,
                                          const Payload& owner) {
  if (id.is_local) return local_.write(id, data);
  const auto it = streams_.find(id);
  if (it == streams_.end()) return Fail(stream_closed_error());
  Stream& stream = it->second;
  if (stream.error) return Fail(*stream.error);
  if (stream.finished) return Fail(Error{Errc::kClosed, "the stream is closed for writing", ""});
  if (stream.peer_read) return Fail(reset_error(Code::kStopped, stream.channel));
  Channels* channels = use_channels(id);
  if (!channels) return Fail(stream_closed_error());
  const KcpStreamKey kcp_stream = outgoing_key(id, stream.channel);
  // The caller of a port writes only after the server has accepted the connection. Its first write
  // is thus the node's only sign that the listener works, and ends a series of refusals (see
  // open()).
  if (id.locally_initiated && stream.bytes_written == 0) {
    subscriptions_.selector().handle_answer(find(id.peer)->last_received.value_or(Instant()),
                                            {KcpStreamKind::kStream, stream.channel}, id.peer);
  }
  const std::size_t accepted = send_chunks(*channels, kcp_stream, data, owner);
  if (accepted == 0 && !data.empty()) return Fail(would_block());
  stream.bytes_written += accepted;
  return accepted;
}

Result<ByteVector, Error> Streams::take(const StreamId& id) {
  if (id.is_local) return local_.take(id);
  const auto it = streams_.find(id);
  if (it == streams_.end()) return Fail(stream_closed_error());
  Stream& stream = it->second;
  if (const ConstBytes rest = ConstBytes(stream.salvaged).subspan(stream.read_offset);
      !rest.empty()) {
    const ConstBytes chunk = rest.first(std::min(rest.size(), kStreamChunkBytes));
    stream.read_offset += chunk.size();
    stream.bytes_read += chunk.size();
    return to_vector(chunk);
  }
  discard_salvaged(id, stream);
  if (stream.eof) return ByteVector();
  if (stream.error) return Fail(*stream.error);
  if (stream.stopped) return Fail(stream_closed_error());
  Channels* channels = use_channels(id);  // the receive window may open
  auto next = channels ? channels->take(incoming_key(id, stream.channel)) : std::nullopt;
  if (!next) {
    stream.notify_reader = true;
    return Fail(would_block());
  }
  if (next->data.size() > kStreamChunkBytes) {  // no memory budget covers it from here on
    const Error error{Errc::kTooLarge, "the peer sent an oversized stream chunk", ""};
    reset(id, stream.bytes_read, error);
    return Fail(error);
  }
  stream.eof = next->data.empty();
  stream.bytes_read += next->data.size();
  return std::move(next->data);
}

Result<void, Error> Streams::finish(const StreamId& id) {
  if (id.is_local) return local_.finish(id);
  const auto it = streams_.find(id);
  if (it == streams_.end()) return Fail(stream_closed_error());
  if (it->second.error) return Fail(*it->second.error);
  if (it->second.finished) return {};
  it->second.finished = true;
  if (!it->second.peer_read) send_fin(id, it->second);
  return {};
}

void Streams::send_fin(const StreamId& id, Stream& stream) {
  Channels* channels = use_channels(id);
  if (!channels) return;
  const KcpStreamKey kcp_stream = outgoing_key(id, stream.channel);
  stream.fin_pending = !channels->send(kcp_stream, 0, {});
  if (!stream.fin_pending) channels->close_stream(kcp_stream);
}

void Streams::stop_reading(const StreamId& id, std::uint64_t unread) {
  if (id.is_local) return local_.stop_reading(id, unread);
  const auto it = streams_.find(id);
  if (it == streams_.end()) return;
  Stream& stream = it->second;
  discard_salvaged(id, stream);
  if (!std::exchange(stream.stopped, true) && !stream.error)
    send_reset(id, stream.channel, Code::kStopped, stream.bytes_read - unread);
}

void Streams::reset(const StreamId& id, std::uint64_t unread, const std::optional<Error>& reason) {
  if (id.is_local) return local_.reset(id, unread, reason);
  const auto it = streams_.find(id);
  if (it == streams_.end()) return;
  Stream& stream = it->second;
  discard_salvaged(id, stream);
  stream.eof = false;
  if (stream.error) return;
  const std::uint64_t bytes_read = stream.stopped ? 0 : stream.bytes_read - unread;
  send_reset(id, stream.channel, Code::kApplication, bytes_read);
  fail_stream(id, stream, reason.value_or(stream_closed_error()));
}

void Streams::release(const StreamId& id, std::uint64_t unread) {
  if (id.is_local) return local_.release(id, unread);
  const auto it = streams_.find(id);
  if (it == streams_.end() || it->second.released) return;
  Stream& stream = it->second;
  // After finish(), the written data must still be delivered, so only reading stops. Otherwise the
  // peer must not mistake the missing rest for the end of the stream.
  if (stream.finished) {
    stop_reading(id, unread);
  } else {
    reset(id, unread);
  }
  stream.released = true;
  if (!stream.is_sending()) retire(id);
}

std::size_t Streams::unacknowledged(const StreamId& id) const {
  const auto it = streams_.find(id);
  const Session* session = find(id.peer);
  if (it == streams_.end() || !session || !session->messages.channels) return 0;
  return session->messages.channels->outstanding_data(outgoing_key(id, it->second.channel));
}

bool Streams::is_terminated(const StreamId& id) const {
  if (id.is_local) return local_.is_terminated(id);
  const auto it = streams_.find(id);
  return it == streams_.end() || it->second.is_terminated();
}

bool Streams::has_open(const Id& peer) const {
  return std::ranges::any_of(entries_for_peer(streams_, peer),
                             [](const auto& entry) { return entry.second.is_open(); });
}

bool Streams::is_opening(const Id& peer) const {
  return std::ranges::any_of(pending_opens_, [&](const auto& entry) {
    return entry.second.id && entry.second.id->peer == peer;
  });
}

// --- Events

void Streams::handle_data(const StreamId& id) {
  const auto it = streams_.find(id);
  if (it == streams_.end() || !std::exchange(it->second.notify_reader, false)) return;
  emit(StreamReadable{id});
}

void Streams::handle_writable(const Channels& channels, const StreamId& id) {
  const auto it = streams_.find(id);
  if (it == streams_.end() || !it->second.is_sending()) return;
  Stream& stream = it->second;
  if (stream.fin_pending) send_fin(id, stream);
  const KcpStreamKey kcp_stream = outgoing_key(id, stream.channel);
  const bool is_fin_acked = stream.finished && !channels.has_outgoing(kcp_stream);
  stream.acknowledged =
      stream.bytes_written - channels.outstanding_data(kcp_stream) + (is_fin_acked ? 1 : 0);
  report_progress(id, stream);
}

void Streams::report_progress(const StreamId& id, const Stream& stream) {
  if (!stream.released) return emit(StreamWritable{id});
  if (!stream.is_sending()) retire(id);
}

void Streams::handle_ready(Session& session, const KcpStreamKey& kcp_stream, bool incoming) {
  if (!session.id) return;
  const StreamId id{*session.id, (kcp_stream.kind == KcpStreamKind::kStream) != incoming,
                    kcp_stream.stream};
  if (incoming) return handle_data(id);
  handle_writable(*session.messages.channels, id);
}

// kStopped only ends our writing: the peer reads no more, but its own data still follows. Any other
// code ends both directions.
void Streams::handle_reset(Session& session, const wire::StreamReset& message) {
  if (!session.id) return;
  const StreamId id{*session.id, message.opened_by_receiver, message.stream};
  const auto it = streams_.find(id);
  if (it == streams_.end() || it->second.error) return;  // already closed
  Stream& stream = it->second;
  session.messages.channels->abort_stream(outgoing_key(id, stream.channel));
  if (!stream.peer_read) stream.peer_read = std::min(message.bytes_read, stream.bytes_written);
  stream.acknowledged = std::max(stream.acknowledged, *stream.peer_read);
  if (message.code == Code::kStopped) return report_progress(id, stream);
  const Error reason = reset_error(message.code, stream.channel);
  const auto pending = find_pending_open(id);
  if (pending == pending_opens_.end()) salvage(*session.messages.channels, id, stream);
  session.messages.channels->discard_stream(incoming_key(id, stream.channel));
  if (pending != pending_opens_.end()) return fail_attempt(pending->first, reason);
  fail_stream(id, stream, reason);
}

// --- Access rules

std::optional<Error> Streams::reset_if_denied(const StreamId& id, const std::string& channel) {
  const KcpStreamKey kcp_stream{KcpStreamKind::kStream, channel};
  auto rejection = id.locally_initiated ? acl_->check_stream(self_.id, id.peer, kcp_stream)
                                        : acl_->check_stream(id.peer, self_.id, kcp_stream);
  if (rejection && find(id.peer)) send_reset(id, channel, wire::StreamReset::Code::kDenied);
  return rejection;
}

void Streams::enforce_acl() {
  local_.reset_if([&](const StreamId& id, const std::string& channel) {
    const KcpStreamKey key{KcpStreamKind::kStream, channel};
    return id.locally_initiated ? acl_->check_stream(self_.id, id.peer, key)
                                : acl_->check_stream(id.peer, self_.id, key);
  });
  for (auto next = streams_.begin(); next != streams_.end();) {
    const StreamId id = next->first;
    Stream& stream = (next++)->second;
    const auto rejection = stream.is_open() ? reset_if_denied(id, stream.channel) : std::nullopt;
    if (!rejection) continue;
    if (const auto opening = find_pending_open(id); opening != pending_opens_.end()) {
      complete_open(opening->first, Fail(*rejection));
    } else {
      fail_stream(id, stream, *rejection);
    }
  }
}

// --- Teardown

// References to the stream and its key stay valid for the rest of the call into the node.
void Streams::retire(const StreamId& id) {
  auto entry = std::make_unique<decltype(streams_)::node_type>(streams_.extract(id));
  if (!entry->empty()) quota_.remove(id.peer, entry->mapped().channel);
  sessions_.retire(std::move(entry));
}

void Streams::send_reset(const StreamId& id, const std::string& channel, Code code,
                         std::uint64_t bytes_read) {
  Channels* channels = use_channels(id);
  if (!channels) return;
  if (code != Code::kStopped) channels->abort_stream(outgoing_key(id, channel));
  channels->discard_stream(incoming_key(id, channel));
  (void)channels->send_control(
      wire::ControlType::kStreamReset,
      wire::to_bytes(wire::StreamReset{id.number, !id.locally_initiated, code, bytes_read}));
}

// Moves the received data out of a KCP stream that is about to be destroyed. The writer has seen it
// acknowledged, so the reader must still get it.
void Streams::salvage(Channels& channels, const StreamId& id, Stream& stream) {
  while (!stream.eof && !stream.stopped) {
    const auto next = channels.take(incoming_key(id, stream.channel));
    if (!next || !salvaged_.has_capacity(id.peer, next->data.size())) break;
    salvaged_.add(id.peer, next->data.size());
    stream.salvaged.insert(stream.salvaged.end(), next->data.begin(), next->data.end());
    stream.eof = next->data.empty();
  }
  stream.salvaged.shrink_to_fit();
}

void Streams::discard_salvaged(const StreamId& id, Stream& stream) {
  salvaged_.remove(id.peer, stream.salvaged.size());
  stream.salvaged = ByteVector();
  stream.read_offset = 0;
}

void Streams::fail_stream(const StreamId& id, Stream& stream, const Error& reason) {
  // If both directions have ended and the peer has read everything, the failure has cost nothing.
  const bool is_complete =
      stream.eof && stream.finished && stream.peer_read == stream.bytes_written;
  if (!is_complete) stream.error = reason;
  stream.peer_read = stream.peer_read.value_or(0);
  if (!stream.released) emit(StreamReadable{id});
  report_progress(id, stream);
}

void Streams::fail_all(const Session& session, const Error& reason) {
  if (!session.id) return;
  std::vector<StreamId> ids;
  for (const auto& [id, stream] : entries_for_peer(streams_, *session.id)) {
    if (stream.is_open()) ids.push_back(id);
  }
  for (const StreamId& id : ids) {
    Stream& stream = streams_.at(id);
    const auto pending = find_pending_open(id);
    if (pending == pending_opens_.end() && session.messages.channels)
      salvage(*session.messages.channels, id, stream);
    send_reset(id, stream.channel, Code::kPeerTimeout);
    if (pending == pending_opens_.end()) {
      fail_stream(id, stream, reason);
    } else if (pending->second.search) {
      fail_attempt(pending->first, reason);
    } else if (stream.bytes_written > 0) {
      // The peer may have passed the early data to its server, which must not get it twice.
      complete_open(pending->first, Fail(reason));
    } else {
      pending->second.id.reset();
      retire(id);
    }
  }
}

void Streams::fail_opens_to(const Id& peer, const Error& reason) {
  std::vector<std::uint64_t> calls;
  for (const auto& [call, pending] : pending_opens_) {
    const bool is_named =
        !pending.search && names_->resolve(pending.peer_text).value_or(Id()) == peer;
    if (is_named || (pending.id && pending.id->peer == peer)) calls.push_back(call);
  }
  for (const std::uint64_t call : calls) {
    const PendingOpen& pending = pending_opens_.at(call);
    if (pending.id) send_reset(*pending.id, pending.channel, Code::kPeerTimeout);
    fail_attempt(call, reason);
  }
}

}  // namespace ginnel::node
