#include "base/assert.h"
#include "sim/world/link_trace.h"

// A trace that parses must keep packets in order and never send one back in time.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace ginnel;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  const auto trace = sim::LinkTrace::parse(text, text.substr(size / 2));
  if (!trace) return 0;
  sim::TraceQueue queue;
  Nanoseconds last{0};
  for (Nanoseconds time{0}; time < 50ms; time += 500us) {
    const auto wait = queue.enter(*trace, time, 1000, 5000);
    if (!wait) continue;
    GINNEL_ASSERT(*wait >= 0ns && time + *wait >= last && trace->delay(time) >= 0ns);
    last = time + *wait;
  }
  return 0;
}
