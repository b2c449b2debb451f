#include "node/sessions/work_meter.h"

#include "base/problem_ids.h"
#include "proto/wire/frame_traits.h"

namespace ginnel::node {
namespace {

constexpr WorkBudget::AllUnauthenticated kAllUnauthenticated;
// A few simple frames cost about as much as decrypting their packet, which no budget can prevent.
constexpr std::size_t kFreeFramesPerPacket = 8;

// For a body that may consist of nothing but signed items.
Nanoseconds signed_body_cost(std::size_t bytes) {
  return work_cost::kMessage + 2us * static_cast<std::int64_t>(bytes);
}

Nanoseconds plain_body_cost(std::size_t bytes) {
  return work_cost::kMessage + work_cost::parsed(bytes);
}

// Returns nullopt for the messages that accompany application data, whose rate has no limit.
std::optional<WorkClass> work_class_of(wire::ControlType type) {
  using enum wire::ControlType;
  switch (type) {
    case kMessageAck:
    case kMessageNack:
    case kMessageFailed:
    case kCredit:
    case kRecall:
    case kKcpStreamReset:
    case kStreamReset: return std::nullopt;
    case kCancel:
    case kLockRequest:
    case kLockResponse: return WorkClass::kUrgent;
    default: return WorkClass::kBulk;
  }
}

Nanoseconds control_cost(wire::ControlType type, std::size_t bytes) {
  using enum wire::ControlType;
  switch (type) {
    case kCancel: return 8us;  // visits each incoming stream
    case kMaster: return signed_body_cost(bytes);
    case kResyncResponse: return 4 * work_cost::kSignature + plain_body_cost(bytes);
    case kRenew:
    case kGoAway:
    case kLinksRequest:
    case kSightingsRequest: return 5ms + plain_body_cost(bytes);
    case kResyncRequest: return 100ms + plain_body_cost(bytes);  // elicits all certificates
    default: return plain_body_cost(bytes);
  }
}

bool is_bare_hello(ConstBytes body) {
  const auto hello = wire::parse_hello(body);
  return hello && !hello->has_certificate();
}

WorkBudget::SessionNumber account_of(const Session& session) {
  return WorkBudget::SessionNumber{session.handle.value()};
}

}  // namespace

// --- Frames

Nanoseconds WorkMeter::cost_of(const wire::Frame& frame, std::size_t position) {
  using wire::FrameType;
  using Cost = wire::FrameTraits::Cost;
  const std::size_t bytes = frame.body.size();
  // A joiner sends a HELLO without a certificate, which must not use up what its JOIN needs.
  if (frame.type == FrameType::kHello && position == 0 && is_bare_hello(frame.body)) return 0ns;
  if (frame.type == FrameType::kRegister) return 1ms + plain_body_cost(bytes);
  // A peer relay passes a response on to the hub, where it must not be the one that runs out.
  if (frame.type == FrameType::kRelayBind) return 10 * plain_body_cost(bytes);
  switch (wire::traits_of(frame.type).cost) {
    case Cost::kFree: return 0ns;
    case Cost::kLiveness: return position < kFreeFramesPerPacket ? 0ns : work_cost::kMessage;
    case Cost::kSignatures: return signed_body_cost(bytes);
    case Cost::kParsing: break;
  }
  return plain_body_cost(bytes);
}

// A member can put another node's session key in its certificate. That node's session then has the
// member's Id until HELLO arrives, and must not inherit the member's debt.
std::optional<Id> WorkMeter::proven_id(const Session& session) const {
  if (session.hello.we_accepted_peer()) return session.id;
  return directory_.key_owner(session.key);
}

// Anyone can invent keys, so those who connect without a certificate share an account. Once that is
// exhausted, each address gets only enough for a join, and a flood from elsewhere cannot take that.
bool WorkMeter::allows_frame(Instant now, const Session& session) const {
  constexpr WorkClass kClass = WorkClass::kUrgent;
  if (const auto id = proven_id(session)) return !work_.is_overdrawn(now, *id, kClass);
  if (work_.is_exhausted(now, account_of(session), kClass)) return false;
  if (!session.origin) return true;
  if (!work_.is_exhausted(now, kAllUnauthenticated, kClass)) return true;
  if (work_.is_overdrawn(now, kAllUnauthenticated, kClass)) return false;
  return !work_.is_exhausted(now, *session.origin, kClass);
}

// Thousands of honest nodes can join from one address, so the shared accounts pay only for
// failures.
void WorkMeter::charge_frame(Instant now, const Session& session, Nanoseconds cost, Effect effect) {
  constexpr WorkClass kClass = WorkClass::kUrgent;
  // An overdrawn member gets here only by presenting a new session key, which counts as a failure.
  if (const auto id = proven_id(session); id && !work_.is_overdrawn(now, *id, kClass))
    return work_.charge(now, *id, kClass, cost);
  work_.charge(now, account_of(session), kClass, cost);
  if (!session.origin || effect == Effect::kAddedRecord) return;
  if (work_.is_exhausted(now, kAllUnauthenticated, kClass))
    work_.charge(now, *session.origin, kClass, cost);
  work_.charge(now, kAllUnauthenticated, kClass, cost);
}

// --- Application data

// The cost is in evaluating the rules, so the sender's permitted data is affected as well. An
// honest sender cannot see this node's local rules, and nothing slows its datagrams down. They are
// dropped first, so that they cannot starve its streams.
bool WorkMeter::allows_data(Instant now, const Session& session, const wire::Frame& frame) const {
  if (!session.id) return true;
  if (frame.type == wire::FrameType::kDatagram)
    return !work_.is_exhausted(now, *session.id, WorkClass::kDenied);
  if (frame.type != wire::FrameType::kKcp || Channels::is_control_frame(frame.body)) return true;
  return !work_.is_overdrawn(now, *session.id, WorkClass::kDenied);
}

void WorkMeter::charge_denials(Instant now, const Session& session, std::int64_t count) {
  if (count > 0 && session.id)
    work_.charge(now, *session.id, WorkClass::kDenied, count * work_cost::kMessage);
}

// --- Control messages

bool WorkMeter::allows_control(Instant now, const Session& session, wire::ControlType type) const {
  // While HELLO is repeated after an outage, a waiting message would be dropped as unauthorized.
  if (!session.is_ready() || !session.id) return false;
  const auto kind = work_class_of(type);
  return !kind || !work_.is_exhausted(now, *session.id, *kind);
}

void WorkMeter::charge_control(Instant now, const Session& session, const ControlArrived& message) {
  if (const auto kind = work_class_of(message.type))
    work_.charge(now, *session.id, *kind, control_cost(message.type, message.body.size()));
}

std::optional<Instant> WorkMeter::next_deadline(const Session& session) const {
  if (!session.is_ready() || !session.id) return std::nullopt;
  std::optional<Instant> out;
  for (const std::uint32_t stream : {wire::kLeaseKcpStream, wire::kControlKcpStream}) {
    const auto type = session.waiting_control(stream);
    if (!type) continue;
    const auto kind = work_class_of(*type);
    out = earlier(out, kind ? work_.ready_at(*session.id, *kind) : Instant{});
  }
  return out;
}

// --- Reports

void WorkMeter::report_offenders() {
  for (const WorkBudget::Payer& payer : work_.take_offenders()) {
    std::string sender;
    if (const auto* address = std::get_if<Address>(&payer)) {
      sender = "an unauthenticated sender at " + address->text();
    } else if (const Peer* peer = directory_.find(std::get<Id>(payer))) {
      sender = peer->record.name + " (" + peer->record.id.text() + ")";
    } else {
      sender = std::get<Id>(payer).text();
    }
    out_.notice(Notice::Level::kWarning, HealthCode::kThrottled,
                sender + " keeps exceeding its budget for control work, and is being slowed down");
  }
}

}  // namespace ginnel::node
