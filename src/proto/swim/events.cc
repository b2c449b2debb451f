#include "proto/swim/events.h"

namespace ginnel::swim {

MemberInfo MemberInfo::from(const Alive& alive, State state, Instant since) {
  return {.name = std::string(alive.node),
          .endpoint = alive.endpoint,
          .state = state,
          .incarnation = alive.incarnation,
          .meta = to_vector(alive.meta),
          .vsn = alive.vsn,
          .since = since};
}

Event::Event(const Event& other) = default;
Event::Event(Event&& other) noexcept = default;
Event& Event::operator=(const Event& other) = default;
Event& Event::operator=(Event&& other) noexcept = default;
Event::~Event() = default;

}  // namespace ginnel::swim
