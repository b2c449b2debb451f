#include "node/acl/policy_recovery.h"

namespace ginnel::node {
namespace {

constexpr Nanoseconds kPolicyCheckInterval = 1s;

}  // namespace

void PolicyRecovery::start(Instant now, PolicyLoss loss) {
  if (loss == PolicyLoss::kNone) return;
  loss_ = loss;
  next_check_ = now;
  rules_.set_deny_all(true);
  emit(*problem());
}

std::optional<Notice> PolicyRecovery::problem() const {
  if (loss_ == PolicyLoss::kNone) return std::nullopt;
  Notice out{Notice::Level::kError, std::string(code_name(Errc::kFile)),
             "the stored access rules or revocations were lost; all traffic is denied until "};
  out.text +=
      config_.hub ? "another node or `ginnel acl set` replaces them" : "a hub replaces them";
  out.in_status = true;
  return out;
}

ByteVector PolicyRecovery::summary() const {
  ByteVector out(sizeof(std::uint64_t) + sizeof(wire::RevocationsDigest));
  Writer(out).u64le(rules_.version()).array(trust_.revoked().digest());
  return out;
}

// Overrides have no digest, but they precede the echo on the control stream.
void PolicyRecovery::handle_check(const Session& session, ConstBytes body) {
  if (!equal(body, summary()) || !overrides_.is_flushed(session)) return;
  const bool is_intact = loss_ == PolicyLoss::kNone;
  if (config_.hub && !session.id->is_hub() && is_intact) {
    sessions_.send_control(*find(session.handle), wire::ControlType::kPolicyCheck, body);
  } else if (!config_.hub && session.is_to_hub() && !is_intact) {
    if (loss_ == PolicyLoss::kUnknown || rules_.version() > 0) finish();
  }
}

void PolicyRecovery::handle_timeout(Instant now) {
  if (!next_check_ || *next_check_ > now) return;
  next_check_ = now + kPolicyCheckInterval;
  if (config_.hub) {
    if (rules_.version() > 0) finish();
    return;
  }
  for (const auto& [handle, session] : sessions_.all()) {
    if (session->is_to_hub() && session->is_ready())
      sessions_.send_control(*session, wire::ControlType::kPolicyCheck, summary());
  }
}

void PolicyRecovery::finish() {
  loss_ = PolicyLoss::kNone;
  next_check_.reset();
  rules_.set_deny_all(false);
  out_.store(kPolicyLossRecord, write_policy_loss(loss_));
  out_.notice(Notice::Level::kInfo, "", "the access rules are recovered and apply again");
}

}  // namespace ginnel::node
