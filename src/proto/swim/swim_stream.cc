// Stream handling. Each stream carries one request and at most one response.
#include "proto/swim/key_mismatch.h"
#include "proto/swim/limits.h"
#include "proto/swim/swim.h"

namespace ginnel::swim {

std::optional<StreamId> Swim::open_stream(Instant now, const Endpoint& to, ConstBytes message,
                                          decltype(Stream::purpose) purpose,
                                          std::uint8_t encryption) {
  const auto id = add_stream(now, to, std::move(purpose));
  if (id) dial(*id, message, encryption);
  return id;
}

std::optional<StreamId> Swim::add_stream(Instant now, const Endpoint& to,
                                         decltype(Stream::purpose) purpose) {
  if (streams_.size() >= kStreamsMax) {
    count_drop(Drop::kQueueFull);
    return std::nullopt;
  }
  const StreamId id(++last_stream_id_);
  streams_.emplace(id, Stream{to, StreamReader(Framer::Side::kDialer), std::move(purpose), now});
  stream_deadlines_.set(id, now + config_.tcp_timeout);
  return id;
}

void Swim::dial(StreamId id, ConstBytes message, std::uint8_t encryption) {
  ByteVector bytes;
  framer_.seal_stream(message, Framer::Side::kDialer, encryption, rng_, bytes);
  events_.push_back(StreamOpen{id, streams_.at(id).peer});
  events_.push_back(StreamWrite{id, std::move(bytes)});
}

Result<StreamId, Drop> Swim::send_reliable(Instant now, std::string_view name, ConstBytes message) {
  const Member* member = members_.table().find(name);
  if (member == nullptr) return Fail(Drop::kUnknownMember);
  if (message.empty()) return Fail(Drop::kEmpty);
  // Compression may make the message larger, and the result must still fit into one encrypted
  // frame.
  if (message.size() > kStreamBytesMax / 2) return Fail(Drop::kTooLarge);
  ByteVector out;
  write_user(message, out);
  const auto stream = open_stream(now, member->endpoint, out, UserSend{},
                                  seal_options_for(*member).encryption_version);
  if (!stream) return Fail(Drop::kQueueFull);
  return *stream;
}

std::optional<StreamId> Swim::accept_stream(Instant now, const Endpoint& from) {
  if (inbound_ >= kStreamsInboundMax || streams_.size() >= kStreamsMax) {
    count_drop(Drop::kQueueFull);
    return std::nullopt;
  }
  const StreamId id(++last_stream_id_);
  streams_.emplace(id, Stream{from, StreamReader(Framer::Side::kListener), Inbound{}, now});
  stream_deadlines_.set(id, now + config_.tcp_timeout);
  ++inbound_;
  return id;
}

void Swim::handle_stream_data(Instant now, StreamId id, ConstBytes bytes) {
  const auto it = streams_.find(id);
  if (it == streams_.end() || it->second.awaits_state) return;
  Stream& stream = it->second;
  const bool inbound = std::holds_alternative<Inbound>(stream.purpose);
  const Address host = stream.peer.address;
  if (inbound && !buffered_bytes_.has_capacity(host, bytes.size())) {
    return reject_stream(now, id, Drop::kQueueFull);
  }
  if (inbound) buffered_bytes_.remove(host, stream.reader.buffered_bytes());
  const auto complete = stream.reader.feed(bytes, framer_);
  if (inbound) buffered_bytes_.add(host, stream.reader.buffered_bytes());
  if (!complete) return reject_stream(now, id, complete.error());
  if (!*complete) return;
  if (std::holds_alternative<Inbound>(stream.purpose))
    handle_request(now, id, stream);
  else
    handle_reply(now, id, stream);
  arm_gossip(now);
}

void Swim::handle_request(Instant now, StreamId id, Stream& stream) {
  const ConstBytes body = stream.reader.body();
  switch (stream.reader.type()) {
    case MessageType::kPing: {
      const auto ping = Ping::parse(body);
      if (!ping) return reject_stream(now, id, ping.error());
      if (members_.is_silent()) break;
      if (!ping->node.empty() && ping->node != config_.name) {
        return reject_stream(now, id, Drop::kWrongTarget);
      }
      reply(id, encode(Ack{ping->seq, {}}));
      break;
    }
    case MessageType::kUser: {
      const auto message = parse_user(body);
      if (!message) return reject_stream(now, id, message.error());
      if (!delegate_.accepts_message || delegate_.accepts_message(*message)) {
        handle_user_message(stream.peer, *message, /*reliable=*/true);
      } else {  // a close without an error would confirm the message
        count_drop(Drop::kQueueFull);
        reply(id, encode(ErrorReply{name_of(Drop::kQueueFull)}));
      }
      break;
    }
    case MessageType::kPushPull: {
      if (config_.authenticator && !config_.authenticator->allow_state_pull(now, stream.peer))
        return reject_stream(now, id, Drop::kQueueFull);
      if (!delegate_.has_state) return answer_push_pull(now, id, stream, {});
      const auto remote = PushPullReader::parse(body);
      if (!remote) return reject_stream(now, id, remote.error());
      if (!buffered_bytes_.has_capacity(stream.peer.address, body.size()))
        return reject_stream(now, id, Drop::kQueueFull);
      buffered_bytes_.add(stream.peer.address, body.size());
      std::get<Inbound>(stream.purpose).held_bytes = body.size();
      return request_state(stream, remote->header().join);
    }
    default: return reject_stream(now, id, Drop::kUnknownType);
  }
  close_stream(id);
}

void Swim::handle_reply(Instant now, StreamId id, Stream& stream) {
  const ConstBytes body = stream.reader.body();
  if (stream.reader.type() == MessageType::kError) {
    const auto error = ErrorReply::parse(body);
    if (auto notice = error ? parse_mismatch_notice(error->text) : std::nullopt) {
      emit_key_mismatch(now, {stream.peer, Drop::kWrongLabel, true, *std::move(notice)});
      return fail_stream(now, id, JoinError::kRejected, std::string(name_of(Drop::kWrongLabel)));
    }
    return fail_stream(now, id, JoinError::kRejected,
                       error ? std::string(error->text) : "malformed error response");
  }
  if (const auto* ping = std::get_if<StreamPing>(&stream.purpose)) {
    const auto ack = Ack::parse(body);
    const bool matches = ack && ack->seq == ping->seq && probe_ && probe_->seq == ping->seq;
    if (matches) probe_->tcp_acked = true;
    return close_stream(id);
  }
  if (std::holds_alternative<ReconnectPing>(stream.purpose)) {
    const bool acked = Ack::parse(body).has_value();
    const Endpoint peer = stream.peer;
    close_stream(id);
    if (acked && !members_.has_left()) push_pull_with(now, peer, {.join = true});
    return;
  }
  if (auto* check = std::get_if<NameConflictCheck>(&stream.purpose)) {
    events_.push_back(NameTaken{std::move(check->holder), check->via});
    return close_stream(id);
  }
  const auto* push_pull = std::get_if<PushPull>(&stream.purpose);
  const auto remote = PushPullReader::parse(body);
  const bool is_state = stream.reader.type() == MessageType::kPushPull && remote;
  if (push_pull == nullptr || !is_state)
    return fail_stream(now, id, JoinError::kRejected, "unexpected response");
  handle_remote_state(now, *remote, body, {stream.peer, push_pull->join});
  close_stream(id);
}

void Swim::reply(StreamId id, ConstBytes message) {
  ByteVector bytes;
  framer_.seal_stream(message, Framer::Side::kListener, 1, rng_, bytes);
  events_.push_back(StreamWrite{id, std::move(bytes)});
}

void Swim::close_stream(StreamId id) {
  const auto it = streams_.find(id);
  if (it == streams_.end()) return;
  if (const auto* inbound = std::get_if<Inbound>(&it->second.purpose)) {
    --inbound_;
    buffered_bytes_.remove(it->second.peer.address,
                           it->second.reader.buffered_bytes() + inbound->held_bytes);
  }
  streams_.erase(it);
  stream_deadlines_.stop(id);
  events_.push_back(StreamClose{id});
}

void Swim::reject_stream(Instant now, StreamId id, Drop reason) {
  const auto it = streams_.find(id);
  if (!std::holds_alternative<Inbound>(it->second.purpose)) return fail_reply(now, id, reason);
  count_drop(reason);
  ByteVector response = make_error_response(now, it->second, reason);
  if (!response.empty()) events_.push_back(StreamWrite{id, std::move(response)});
  close_stream(id);
}

// Like memberlist, responds with an error except for a wrong label, an unknown type or a ping for
// another name. On a key or label mismatch, also appends a plaintext notice, which memberlist
// ignores.
ByteVector Swim::make_error_response(Instant now, const Stream& stream, Drop reason) {
  const bool silent = reason == Drop::kWrongLabel || reason == Drop::kUnknownType ||
                      reason == Drop::kWrongTarget || reason == Drop::kQueueFull;
  const std::string_view text = reason == Drop::kUnexpectedCipher
                                    ? "Remote state is encrypted and encryption is not configured"
                                : reason == Drop::kNotEncrypted
                                    ? "Encryption is configured but remote state is not encrypted"
                                    : name_of(reason);
  ByteVector out;
  if (!silent) {
    framer_.seal_stream(encode(ErrorReply{text}), Framer::Side::kListener, 1, rng_, out);
  }
  if (reason == Drop::kUnexpectedCipher || reason == Drop::kNotEncrypted)
    emit_key_mismatch(now, {stream.peer, reason, false, ""});
  if (reason != Drop::kWrongKey && reason != Drop::kWrongLabel) return out;
  auto remote_label = peek_label(stream.reader.unread());
  const bool label = reason == Drop::kWrongLabel && remote_label.has_value();
  emit_key_mismatch(now,
                    {stream.peer, reason, false, label ? "label: \"" + *remote_label + "\"" : ""});
  if (!allow_notice(now)) return out;
  const ByteVector notice = encode(ErrorReply{make_mismatch_notice(framer_)});
  out.insert(out.end(), notice.begin(), notice.end());
  return out;
}

// Handles an unreadable response. The reason text must not depend on the notice, because retrying
// callers log each distinct reason.
void Swim::fail_reply(Instant now, StreamId id, Drop reason) {
  const Stream& stream = streams_.at(id);
  auto notice = find_mismatch_notice(stream.reader.unread());
  if (notice && !notice->follows_encrypted) reason = Drop::kWrongLabel;
  count_drop(reason);
  if (notice || reason == Drop::kWrongKey) {
    emit_key_mismatch(now, {stream.peer, reason, true, notice ? std::move(notice->text) : ""});
  }
  fail_stream(now, id, JoinError::kRejected, std::string(name_of(reason)));
}

bool Swim::allow_notice(Instant now) {
  if (now - notice_window_start_ >= 1s) {
    notice_window_start_ = now;
    notice_count_ = 0;
  }
  return notice_count_++ < kNoticesPerSecond;
}

void Swim::emit_key_mismatch(Instant now, KeyMismatch mismatch) {
  auto& last_emitted = mismatch_emitted_at_[mismatch.outbound ? 1 : 0];
  if (last_emitted && now - *last_emitted < kKeyMismatchInterval) return;
  last_emitted = now;
  events_.push_back(std::move(mismatch));
}

void Swim::handle_stream_closed(Instant now, StreamId id, StreamEnd end) {
  const auto it = streams_.find(id);
  if (it == streams_.end()) return;
  // An orderly close is the only confirmation that a user message was received.
  if (end == StreamEnd::kClosed && std::holds_alternative<UserSend>(it->second.purpose)) {
    close_stream(id);
    events_.push_back(SendDone{id, true});
    return;
  }
  if (end == StreamEnd::kFailed)
    return fail_stream(now, id, JoinError::kUnreachable, "connection failed");
  fail_stream(now, id, JoinError::kRejected, "connection closed without a response");
}

// A ping measures whether a member responds in time, so only the other streams may take longer.
void Swim::handle_stream_timeout(Instant now, StreamId id) {
  const Stream& stream = streams_.at(id);
  const bool is_transfer = std::holds_alternative<Inbound>(stream.purpose) ||
                           std::holds_alternative<PushPull>(stream.purpose) ||
                           std::holds_alternative<UserSend>(stream.purpose);
  // Progress is measured per member, who could otherwise hold all of its streams by trickling data.
  constexpr Nanoseconds kTransferTimeMax = 5min;
  if (is_transfer && topology_ != nullptr && now - stream.opened_at < kTransferTimeMax) {
    const Instant deadline = topology_->last_progress(stream.peer) + config_.tcp_timeout;
    if (now < deadline) return stream_deadlines_.set(id, deadline);
  }
  fail_stream(now, id, JoinError::kTimeout, "timed out");
}

bool Swim::is_receiving_from(const Endpoint& peer) const {
  return std::ranges::any_of(streams_, [&](const auto& entry) {
    return entry.second.peer == peer && std::holds_alternative<Inbound>(entry.second.purpose);
  });
}

void Swim::fail_stream(Instant now, StreamId id, JoinError error, std::string reason) {
  const auto it = streams_.find(id);
  if (it == streams_.end()) return;
  const Endpoint peer = it->second.peer;
  const auto* push_pull = std::get_if<PushPull>(&it->second.purpose);
  const bool join = push_pull != nullptr && push_pull->join;
  const bool send = std::holds_alternative<UserSend>(it->second.purpose);
  std::optional<NameConflictCheck> check;
  if (const auto* conflict = std::get_if<NameConflictCheck>(&it->second.purpose)) check = *conflict;
  close_stream(id);
  if (check) claim_name(now, *check);
  if (join) events_.push_back(JoinFailed{peer, error, std::move(reason)});
  if (send) events_.push_back(SendDone{id, false});
}

}  // namespace ginnel::swim
