// Calls a Memberlist's Delegate and log handler on the handler thread, so that the I/O thread never
// waits for the application.
//
// Notifications wait in two bounded queues, one for messages and one for the rest, which take
// turns. A hook whose result the protocol needs runs before both. Unless noted, I/O thread only.
#pragma once
#include <ginnel/memberlist.h>

#include <array>

#include "api/executor.h"
#include "gossip/member_driver.h"

namespace ginnel::gossip {

class HookRunner {
 public:
  using Task = api::Executor::Task;

  // `driver` and this object must outlive the executor's threads.
  HookRunner(Delegate delegate, LogHandler log, api::Executor& executor, MemberDriver& driver);

  void handle(const swim::Event& event);
  void log(LogLevel level, std::string text);
  // Like log(), but goes to standard error if there is no log handler.
  void warn(std::string text);
  // Runs `task` once the hooks of all events so far have run, except for those of messages.
  void after_hooks(Task task);
  // Skips all hooks from now on, except for messages whose sender has a confirmation. Any thread.
  void stop() { is_stopped_ = true; }

 private:
  // The memory that queued calls may occupy. Further ones are dropped, with a warning.
  struct Budget {
    static constexpr std::size_t kBytesMax = 32u << 20;
    bool is_exhausted() const { return used >= kBytesMax; }

    const std::size_t bytes_per_call;  // in addition to its payload
    std::atomic<std::size_t> used = 0;
  };

  template <class Hook, class... Args>
  void notify(const Hook& hook, const swim::MemberInfo& member, const Args&... args);
  void post(Budget& budget, std::size_t bytes, Task task, bool survives_stop = false);
  void post_urgent(Task task);
  void post_message(const swim::UserMessage& message);
  void post_state(const swim::RemoteState& state);
  void post_ack(const swim::AckPayload& ack);
  void request_alive_approval(const swim::AliveApprovalRequest& request);
  void request_merge_approval(const swim::MergeApprovalRequest& request);
  void request_state(bool join);
  ByteVector take_ack_payload();
  bool accepts_message();
  void warn_of_overflow();
  // Runs `work` on the I/O thread, for the handler thread.
  void resume(const std::function<void(Instant)>& work);

  const Delegate delegate_;
  const LogHandler log_;
  api::Executor& executor_;
  MemberDriver& driver_;
  swim::Agent& agent_;
  // Separate, so that no flood of payloads or log lines displaces a membership event.
  Budget events_{256}, lines_{256}, payloads_{256}, messages_{2048};
  std::atomic<bool> is_stopped_ = false;
  std::atomic<bool> is_overflow_warning_queued_ = false;
  Instant next_overflow_warning_;
  std::array<bool, 2> is_state_requested_{};  // by `join`
  bool is_ack_payload_requested_ = false;
  ByteVector ack_payload_;
};

MemberSnapshot to_public_member(const swim::MemberInfo& member);

}  // namespace ginnel::gossip
