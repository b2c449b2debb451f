#include "node/core/events.h"

namespace ginnel::node {

Event::Event(Event&& other) noexcept = default;
Event& Event::operator=(Event&& other) noexcept = default;
Event::~Event() = default;

}  // namespace ginnel::node
