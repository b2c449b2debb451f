#include "proto/swim/serf/user_state.h"

#include "proto/swim/go_struct.h"
#include "proto/swim/limits.h"

namespace ginnel::swim::serf {

static Fields fields(SeenEvent& m) { return {{"Name", m.name}, {"Payload", m.payload}}; }

static Fields fields(EventBuffer::Slot& m) {
  return {{"LTime", m.ltime, kLtimeMax}, {"Events", m.events, kPerTimeMax}};
}

static Fields fields(UserState& m) {
  return {{"LTime", m.ltime, kLtimeMax},
          {"StatusLTimes", m.status_ltimes, IntentTracker::kNamesMax},
          {"LeftMembers", m.left_members, IntentTracker::kNamesMax},
          {"EventLTime", m.event_ltime, kLtimeMax},
          {"Events", m.events, kRingSize},
          {"QueryLTime", m.query_ltime, kLtimeMax}};
}

Result<UserState, Drop> UserState::parse(ConstBytes state) {
  if (state.empty()) return Fail(Drop::kEmpty);
  if (state[0] != static_cast<std::byte>(Type::kPushPull)) return Fail(Drop::kUnknownType);
  auto out = parse_struct<UserState>(state.subspan(1));
  if (!out) return out;
  for (const auto& [name, ltime] : out->status_ltimes) {
    if (name.size() > kNameBytesMax || ltime > kLtimeMax) return Fail(Drop::kTooLarge);
  }
  for (const std::string& name : out->left_members) {
    if (name.size() > kNameBytesMax) return Fail(Drop::kTooLarge);
  }
  return out;
}

ByteVector encode(const UserState& state) {
  ByteVector out;
  write_struct(Type::kPushPull, state, out);
  return out;
}

}  // namespace ginnel::swim::serf
