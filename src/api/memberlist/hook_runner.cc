#include "api/memberlist/hook_runner.h"

#include "api/threads/threaded_executor.h"

namespace ginnel::gossip {
namespace {

constexpr Nanoseconds kOverflowWarningInterval = 10s;

MemberState to_public_state(swim::State state) {
  switch (state) {
    case swim::State::kAlive: return MemberState::kAlive;
    case swim::State::kSuspect: return MemberState::kSuspect;
    case swim::State::kDead: return MemberState::kFailed;
    case swim::State::kLeft: break;
  }
  return MemberState::kLeft;
}

}  // namespace

MemberSnapshot to_public_member(const swim::MemberInfo& member) {
  return {.name = member.name,
          .address = member.endpoint.text(),
          .state = to_public_state(member.state),
          .incarnation = member.incarnation.value(),
          .meta = member.meta,
          .suspected_by = member.suspected_by};
}

HookRunner::HookRunner(Delegate delegate, LogHandler log, api::Executor& executor,
                       MemberDriver& driver)
    : delegate_(std::move(delegate)),
      log_(std::move(log)),
      executor_(executor),
      driver_(driver),
      agent_(driver.agent()) {
  swim::Swim::Delegate hooks{.has_state = static_cast<bool>(delegate_.local_state),
                             .notify_acks = delegate_.merge_remote_state || delegate_.on_ping,
                             .accepts_message = [this](ConstBytes) { return accepts_message(); }};
  if (delegate_.ack_payload) {
    hooks.ack_payload = [this] { return take_ack_payload(); };
    (void)take_ack_payload();  // requests the first one
  }
  agent_.set_delegate(std::move(hooks));
  if (!log_) return;
  // A Future may keep the executor alive for longer than this object, but then it is muted.
  executor.on_warning([this, &executor](const std::string& text) {
    if (executor.is_muted()) return api::warn_on_stderr(text);
    api::invoke_handler([&] { log_(LogLevel::kWarning, text); }, api::warn_on_stderr);
  });
}

// ---- queues ----

void HookRunner::post(Budget& budget, std::size_t bytes, Task task, bool survives_stop) {
  if (budget.is_exhausted()) return warn_of_overflow();
  bytes += budget.bytes_per_call;
  budget.used += bytes;
  const Budget* const queue = &budget == &messages_ ? &messages_ : &events_;
  executor_.dispatch(queue, [this, &budget, bytes, survives_stop, task = std::move(task)] {
    budget.used -= bytes;
    if (!executor_.is_muted() && (survives_stop || !is_stopped_)) task();
  });
}

// The callers bound the number of these tasks.
void HookRunner::post_urgent(Task task) {
  executor_.dispatch(api::HandlerQueue::kUrgent, [this, task = std::move(task)] {
    if (!executor_.is_muted() && !is_stopped_) task();
  });
}

// Approvals come first, since each can add an event.
void HookRunner::after_hooks(Task task) {
  executor_.dispatch(api::HandlerQueue::kUrgent,
                     [this, task = std::move(task)] { executor_.dispatch(&events_, task); });
}

bool HookRunner::accepts_message() {
  if (!messages_.is_exhausted()) return true;
  warn_of_overflow();
  return false;
}

void HookRunner::warn_of_overflow() {
  const Instant now = executor_.now();
  if (now < next_overflow_warning_ || is_overflow_warning_queued_.exchange(true)) return;
  next_overflow_warning_ = now + kOverflowWarningInterval;
  post_urgent([this] {
    is_overflow_warning_queued_ = false;
    executor_.warn("the handlers are too slow, so messages or events are being dropped");
  });
}

void HookRunner::warn(std::string text) {
  const std::size_t bytes = text.size();
  post(lines_, bytes, [this, text = std::move(text)] { executor_.warn(text); });
}

void HookRunner::log(LogLevel level, std::string text) {
  if (!log_) return;
  const std::size_t bytes = text.size();
  post(lines_, bytes, [this, level, text = std::move(text)] { log_(level, text); });
}

// ---- notifications ----

template <class Hook, class... Args>
void HookRunner::notify(const Hook& hook, const swim::MemberInfo& member, const Args&... args) {
  if (!hook) return;
  post(events_, member.name.size() + member.meta.size(),
       [&hook, snapshot = to_public_member(member), args...] { hook(snapshot, args...); });
}

void HookRunner::post_message(const swim::UserMessage& message) {
  if (!delegate_.on_message) return;
  post(
      messages_, message.bytes.size(),
      [this, bytes = message.bytes]() mutable { delegate_.on_message(std::move(bytes)); },
      /*survives_stop=*/message.reliable);
}

void HookRunner::post_state(const swim::RemoteState& state) {
  if (!delegate_.merge_remote_state) return;
  post(payloads_, state.bytes.size(), [this, bytes = state.bytes, join = state.join]() mutable {
    delegate_.merge_remote_state(std::move(bytes), join);
  });
}

void HookRunner::post_ack(const swim::AckPayload& ack) {
  const auto member = delegate_.on_ping ? agent_.member(ack.name) : std::nullopt;
  if (!member) return;
  post(payloads_, ack.bytes.size() + member->meta.size(),
       [this, from = to_public_member(*member), ack] {
         delegate_.on_ping(from, ack.rtt, ack.bytes);
       });
}

void HookRunner::handle(const swim::Event& event) {
  if (const auto* joined = std::get_if<swim::Joined>(&event)) {
    notify(delegate_.on_join, joined->member);
  } else if (const auto* updated = std::get_if<swim::Updated>(&event)) {
    notify(delegate_.on_update, updated->member);
  } else if (const auto* suspected = std::get_if<swim::Suspected>(&event)) {
    notify(delegate_.on_suspect, suspected->member, suspected->by);
  } else if (const auto* failed = std::get_if<swim::Failed>(&event)) {
    notify(delegate_.on_leave, failed->member);
  } else if (const auto* left = std::get_if<swim::Left>(&event)) {
    notify(delegate_.on_leave, left->member);
  } else if (const auto* conflict = std::get_if<swim::Conflict>(&event)) {
    notify(delegate_.on_conflict, conflict->existing, conflict->other.text());
  } else if (const auto* message = std::get_if<swim::UserMessage>(&event)) {
    post_message(*message);
  } else if (const auto* state = std::get_if<swim::RemoteState>(&event)) {
    post_state(*state);
  } else if (const auto* ack = std::get_if<swim::AckPayload>(&event)) {
    post_ack(*ack);
  } else if (const auto* alive = std::get_if<swim::AliveApprovalRequest>(&event)) {
    request_alive_approval(*alive);
  } else if (const auto* merge = std::get_if<swim::MergeApprovalRequest>(&event)) {
    request_merge_approval(*merge);
  } else if (const auto* request = std::get_if<swim::StateRequest>(&event)) {
    request_state(request->join);
  }
}

// ---- hooks with a result ----

void HookRunner::resume(const std::function<void(Instant)>& work) {
  executor_.call([&] {
    work(executor_.now());
    driver_.pump();
  });
}

void HookRunner::request_alive_approval(const swim::AliveApprovalRequest& request) {
  post_urgent([this, id = request.id, member = to_public_member(request.member)] {
    bool accept = false;
    executor_.invoke([&] { accept = delegate_.accept_alive(member); });
    resume([&](Instant now) { agent_.resolve_alive(now, id, accept); });
  });
}

void HookRunner::request_merge_approval(const swim::MergeApprovalRequest& request) {
  std::vector<MemberSnapshot> members;
  for (const swim::MemberInfo& member : request.members)
    members.push_back(to_public_member(member));
  post_urgent([this, id = request.id, members = std::move(members)] {
    bool accept = false;
    executor_.invoke([&] { accept = delegate_.accept_merge(members); });
    resume([&](Instant now) { agent_.resolve_merge(now, id, accept); });
  });
}

void HookRunner::request_state(bool join) {
  if (std::exchange(is_state_requested_[join], true)) return;
  post_urgent([this, join] {
    Data state;
    executor_.invoke([&] { state = delegate_.local_state(join); });
    resume([&](Instant now) {
      is_state_requested_[join] = false;
      agent_.provide_state(now, join, state);
    });
  });
}

// An ACK cannot wait, so it carries the previous result of the hook, and requests the next.
ByteVector HookRunner::take_ack_payload() {
  ByteVector out = ack_payload_;
  if (std::exchange(is_ack_payload_requested_, true)) return out;
  // Not urgent, or a slow hook and frequent pings would leave no time for the other handlers.
  executor_.dispatch(&ack_payload_, [this] {
    if (executor_.is_muted() || is_stopped_) return;
    Data payload;
    executor_.invoke([&] { payload = delegate_.ack_payload(); });
    resume([&](Instant) {
      is_ack_payload_requested_ = false;
      ack_payload_ = std::move(payload);
    });
  });
  return out;
}

}  // namespace ginnel::gossip
