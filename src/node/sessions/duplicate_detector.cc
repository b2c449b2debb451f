#include "node/sessions/duplicate_detector.h"

namespace ginnel::node {
namespace {

// Minimum interval between warnings about the same session.
constexpr Nanoseconds kDuplicateWarningInterval = 300s;
constexpr Nanoseconds kChallengeTimeout = 1s;
// Within this time, a new incarnation sends HELLO and a node that has roamed contacts its hub.
constexpr Nanoseconds kCandidateHelloTimeout = 3s;

// Returns the epoch if the packet starts with a HELLO, other than a joiner's.
std::optional<std::uint64_t> hello_epoch(ConstBytes packet) {
  if (wire::inner_kind(packet) != wire::InnerKind::kFrames) return std::nullopt;
  wire::FrameReader frames(packet);
  const auto frame = frames.next();
  if (!frame || frame->type != wire::FrameType::kHello) return std::nullopt;
  const auto hello = wire::parse_hello(frame->body);
  return hello && hello->has_certificate() ? std::optional(hello->epoch) : std::nullopt;
}

}  // namespace

void DuplicateDetector::handle_quarantined(Instant now, Session& session,
                                           const wireguard::Route& from, ConstBytes packet) {
  const Candidate* candidate = find_candidate(session);
  const bool is_challenging = candidate && !candidate->packet.empty();
  if (is_challenging && candidate->from == from) return;  // a retransmitted HELLO
  const bool is_keepalive = wire::inner_kind(packet) == wire::InnerKind::kKeepalive;
  const auto epoch = hello_epoch(packet);
  const std::uint64_t known_epoch = session.hello.peer_epoch();
  const bool is_other_incarnation = epoch && known_epoch != 0 && *epoch != known_epoch;
  candidates_[session.handle] = is_other_incarnation
                                    ? Candidate{from, to_vector(packet), now + kChallengeTimeout}
                                    : Candidate{from, {}, now + kCandidateHelloTimeout};
  // The known incarnation has moved to a new address.
  if (!is_other_incarnation && !is_keepalive) return accept_candidate(now, session, packet);
  if (is_other_incarnation) session.hello.challenge(now);
  sessions_.wake(session);
}

void DuplicateDetector::poll_duplicate(Instant now, Session& session) {
  const Candidate* candidate = find_candidate(session);
  if (!candidate || now < candidate->deadline) return;
  const ByteVector packet = candidate->packet;
  accept_candidate(now, session, packet);
}

// A restarted peer may reach us over two paths at once. Equal epochs show that it is one machine.
void DuplicateDetector::resolve_duplicate(Instant now, Session& session) {
  const Candidate* candidate = find_candidate(session);
  if (!candidate) return;
  const ByteVector packet = candidate->packet;
  const auto epoch = hello_epoch(packet);
  if (!epoch) return;  // the candidate has not sent a HELLO yet
  if (*epoch != session.hello.peer_epoch()) return reject_duplicate(now, session);
  accept_candidate(now, session, packet);
}

void DuplicateDetector::accept_candidate(Instant now, Session& session, ConstBytes packet) {
  const wireguard::PeerHandle handle = session.handle;
  const wireguard::Route from = candidates_.at(handle).from;
  candidates_.erase(handle);
  const auto epoch = hello_epoch(packet);
  const bool is_other_incarnation = epoch && *epoch != session.hello.peer_epoch();
  if (!device_.accept_quarantined(now, handle, is_other_incarnation)) return;
  session.key_pair_created = device_.current_key_pair(handle)->created();
  session_manager_.handle_device_events(now);
  ByteVector bytes = to_vector(packet);
  delegate_.handle_candidate_accepted(now, session, from, bytes);
}

void DuplicateDetector::reject_duplicate(Instant now, Session& session) {
  const wireguard::Route from = candidates_.at(session.handle).from;
  const std::string source = from.endpoint.text();
  const auto make_rejection = [](std::string_view text) {
    return wire::Rejected{wire::FrameType::kHello, wire::RejectCode::kDuplicateIdentity, text};
  };
  reply_to_duplicate(session, from,
                     make_rejection("this identity is already in use on another machine"));
  candidates_.erase(session.handle);
  device_.reject_quarantined(session.handle);
  session_manager_.handle_device_events(now);
  if (session.id) election_manager_.handle_duplicate_identity(now, *session.id);
  Instant& next_warning = next_warnings_[session.handle];
  if (now < next_warning) return;
  next_warning = now + kDuplicateWarningInterval;
  (void)sessions_.push_frame(session, make_rejection("duplicate connecting from " + source));
  const Peer* peer = session.id ? directory_.find(*session.id) : nullptr;
  out_.notice(Notice::Level::kWarning, Errc::kDuplicateIdentity,
              "duplicate identity for " + (peer ? peer->record.name : std::string("one node")) +
                  ": keeping the existing session, rejecting " + source);
}

// Encrypts with the candidate's key pair rather than the session's current one.
void DuplicateDetector::reply_to_duplicate(Session& session, const wireguard::Route& to,
                                           const wire::Rejected& reason) {
  std::array<std::byte, 512> plaintext{};
  std::array<std::byte, 1024> slot{};
  const std::size_t size = wire::write_frame(reason, plaintext);
  const std::size_t sealed =
      device_.seal_quarantined(session.handle, ConstBytes(plaintext).first(size), slot);
  if (sealed == 0 || is_relay_path(to.path)) return;
  out_.send({.path = to.path, .to = to.endpoint}, ConstBytes(slot).first(sealed));
}

void DuplicateDetector::handle_duplicate_identity(Instant now, Session& session,
                                                  std::string_view text) {
  const bool is_rejected = session.is_to_hub() && !session.is_to_online_hub();
  // Retry soon, since the other machine may stop at any time. The hub client reports the rejection
  // to the user.
  if (is_rejected) return session.hello.retry_soon(now);
  out_.warn_rate_limited(
      now, session.next_notice, Errc::kDuplicateIdentity,
      "this node's identity is also in use on another machine: " + std::string(text));
}

void DuplicateDetector::forget(wireguard::PeerHandle handle) {
  candidates_.erase(handle);
  next_warnings_.erase(handle);
}

std::optional<Instant> DuplicateDetector::next_deadline(const Session& session) const {
  const Candidate* candidate = find_candidate(session);
  return candidate ? std::optional(candidate->deadline) : std::nullopt;
}

const DuplicateDetector::Candidate* DuplicateDetector::find_candidate(
    const Session& session) const {
  const auto it = candidates_.find(session.handle);
  return it == candidates_.end() ? nullptr : &it->second;
}

}  // namespace ginnel::node
