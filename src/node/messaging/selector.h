// Chooses who gets the next request, message or stream for `@any`. A node has one selector for all
// of its calls, whose members are nodes. The broker chooses among local programs in the same way.
//
// Health has two scopes. Silence concerns a member, so it counts for all of its services. A failing
// or hung handler concerns one service, which is a kind of call and a channel.
//
// Source: Envoy's outlier detection, with its defaults for consecutive errors.
#pragma once
#include <algorithm>
#include <map>
#include <span>

#include "node/channels/kcp_send_stream.h"

namespace ginnel::node {

enum class Liveness : std::uint8_t {
  kAlive,
  kSilent,  // chosen only if there is no other
  kGone,    // confirmed by probes; not a candidate
};

template <class Member>
class Selector {
 public:
  static constexpr std::uint32_t kConsecutiveFailuresMax = 5;
  // Multiplied by the number of recent ejections. A silent member is also tried again after it.
  static constexpr Nanoseconds kEjectionTime = 30s;
  static constexpr Nanoseconds kEjectionTimeMax = 300s;
  // For members, and for pairs of a member and a service. At the limit, healthy ones are forgotten.
  static constexpr std::size_t kEntriesMax = 16'384;

  // Each field outweighs those after it. An ejection ranks between `is_suspect` and `is_full`.
  struct Candidate {
    Member member;
    int penalty = 0;  // for this call only, as after a failed attempt
    Liveness liveness = Liveness::kAlive;
    bool is_suspect = false;  // the hubs have lost contact with it
    bool is_full = false;     // the call would have to wait
    // Unanswered calls. Must be 0 if their outcomes are invisible: a member that fails at once has
    // the lowest load, so it would attract most calls, and nothing would eject it.
    std::size_t load = 0;
  };

  // Returns the index of the best candidate, of which there must be one. Equals take turns.
  std::size_t choose(Instant now, const KcpStreamKey& service,
                     std::span<const Candidate> candidates) {
    if (candidates.size() == 1) return 0;
    const auto rank = [&](const Candidate& candidate) {
      const ServiceState* state = find(service, candidate.member);
      const auto member = members_.find(candidate.member);
      return std::tuple(candidate.penalty, candidate.liveness, candidate.is_suspect,
                        state && now < state->ejected_until, candidate.is_full, candidate.load,
                        state ? state->turn : 0,
                        member != members_.end() ? member->second.turn : 0);
    };
    const auto best = std::ranges::min_element(candidates, {}, rank);
    use(service, best->member).turn = ++turn_;
    use(best->member).turn = turn_;
    return static_cast<std::size_t>(best - candidates.begin());
  }

  // --- The health of a member

  void set_liveness(Instant now, const Member& member, Liveness liveness) {
    MemberState& state = use(member);
    state.liveness = liveness;
    state.judged_at = now;
  }
  // Any later packet from the member overrides set_liveness().
  Liveness liveness(Instant now, const Member& member, std::optional<Instant> last_received) const {
    const auto it = members_.find(member);
    if (it == members_.end()) return Liveness::kAlive;
    const Instant judged_at = it->second.judged_at;
    const bool is_outdated = last_received > judged_at || now >= judged_at + kEjectionTime;
    return is_outdated ? Liveness::kAlive : it->second.liveness;
  }

  // --- The health of a service

  bool is_ejected(Instant now, const KcpStreamKey& service, const Member& member) const {
    const auto it = services_.find(std::tie(member, service));
    return it != services_.end() && now < it->second.ejected_until;
  }

  // `all` are the service's members, after `to_member`. The last one is never ejected.
  // Deviation: one timeout is enough, since each costs a caller all of its time.
  void handle_failure(Instant now, const KcpStreamKey& service, const Member& member, Errc code,
                      const auto& all, const auto& to_member) {
    ServiceState& state = use(service, member);
    if (++state.failures < kConsecutiveFailuresMax && code != Errc::kTimeout) return;
    const auto is_alternative = [&](const Member& other) {
      const ServiceState* found = find(service, other);
      return other != member && (!found || now >= found->ejected_until);
    };
    if (now < state.ejected_until || std::ranges::none_of(all, is_alternative, to_member)) return;
    if (now >= state.ejected_until + kEjectionTimeMax) state.ejections = 0;
    state.ejected_until = now + std::min(++state.ejections * kEjectionTime, kEjectionTimeMax);
  }

  // An answer to an earlier call can arrive during an ejection. If a timeout caused that, the
  // member was only slow once, and returns. After kConsecutiveFailuresMax failures, it stays out.
  void handle_answer(Instant now, const KcpStreamKey& service, const Member& member) {
    ServiceState* state = find(service, member);
    if (!state) return;
    if (now >= state->ejected_until) {
      state->failures = 0;
    } else if (state->failures < kConsecutiveFailuresMax) {
      *state = {.turn = state->turn};
    }
  }

 private:
  struct MemberState {
    std::uint64_t turn = 0;  // spreads the first calls of many services
    Liveness liveness = Liveness::kAlive;
    Instant judged_at = {};
  };
  // With one turn for all services, a caller that alternates between two of them would always
  // reach the same member with each.
  struct ServiceState {
    std::uint64_t turn = 0;
    std::uint32_t failures = 0;  // since the last answer
    std::uint32_t ejections = 0;
    Instant ejected_until = {};
  };

  ServiceState* find(const KcpStreamKey& service, const Member& member) {
    const auto it = services_.find(std::tie(member, service));
    return it == services_.end() ? nullptr : &it->second;
  }
  ServiceState& use(const KcpStreamKey& service, const Member& member) {
    if (ServiceState* state = find(service, member)) return *state;
    make_space(services_, [](const ServiceState& state) { return state.failures == 0; });
    return services_[{member, service}];
  }
  MemberState& use(const Member& member) {
    make_space(members_,
               [](const MemberState& state) { return state.liveness == Liveness::kAlive; });
    return members_[member];
  }
  static void make_space(auto& entries, const auto& is_healthy) {
    if (entries.size() < kEntriesMax) return;
    std::erase_if(entries, [&](const auto& entry) { return is_healthy(entry.second); });
    if (entries.size() > kEntriesMax / 2) entries.clear();
  }

  std::map<Member, MemberState> members_;
  std::map<std::tuple<Member, KcpStreamKey>, ServiceState, std::less<>> services_;
  std::uint64_t turn_ = 0;
};

}  // namespace ginnel::node
