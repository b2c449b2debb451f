// Applies the WorkBudget to frames and control messages before they are dispatched: what each one
// costs, who pays, and whether it may be handled now. A handler adds a charge only for work that
// depends on this node's state, such as the size of a response.
#pragma once
#include "node/core/component.h"

namespace ginnel::node {

class WorkMeter : Component {
 public:
  explicit WorkMeter(const NodeContext& context) : Component(context) {}

  // --- Frames, which their senders retransmit if they are dropped

  // `position` counts the earlier frames of the packet. A frame that costs nothing is never
  // dropped.
  static Nanoseconds cost_of(const wire::Frame& frame, std::size_t position);
  bool allows_frame(Instant now, const Session& session) const;
  // Call after the frame is handled, since a HELLO can show who its sender is.
  enum class Effect : std::uint8_t { kOther, kAddedRecord };
  void charge_frame(Instant now, const Session& session, Nanoseconds cost, Effect effect);

  // --- Application data, which is free unless the rules deny it

  bool allows_data(Instant now, const Session& session, const wire::Frame& frame) const;
  void charge_denials(Instant now, const Session& session, std::int64_t count);

  // --- Control messages, which have been acknowledged, and so wait in their stream

  bool allows_control(Instant now, const Session& session, wire::ControlType type) const;
  void charge_control(Instant now, const Session& session, const ControlArrived& message);
  // When a waiting message may be handled.
  std::optional<Instant> next_deadline(const Session& session) const;

  // Emits a warning for each sender that keeps exhausting its budget.
  void report_offenders();

 private:
  std::optional<Id> proven_id(const Session& session) const;
};

}  // namespace ginnel::node
