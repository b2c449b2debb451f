// What does not work on a node, and what a hub knows about every node's state.
//
//   HEALTH             ranges u8;    each: address 16, length u8
//                      problems u8;  each: flags u8, code text8, text blob16, subject text8 if
//                      flagged
//   SIGHTINGS_REQUEST  cursor: count u8 (0..1), id 17
//   SIGHTINGS          the request's cursor, the next cursor
//                      per node: id 17, flags u8, last_seen u64, version text8, problems if flagged
#pragma once
#include <algorithm>
#include <set>
#include <vector>

#include "base/problems.h"
#include "base/route_rule.h"
#include "proto/wire/control_message.h"

namespace ginnel::wire {

// An entry in the health list of `ginnel status`. It omits the suggested fix, so that no node can
// propose commands to a hub's administrator.
struct HealthProblem {
  static constexpr std::size_t kCodeBytesMax = 32;
  static constexpr std::size_t kTextBytesMax = 512;
  static constexpr std::size_t kSubjectBytesMax = 160;

  ProblemCode code;  // of A-Z, 0-9 and '_'
  bool is_error = false;
  std::string text{};
  std::string subject{};  // what is at fault

  // Subjects become labels of metrics, where one invalid UTF-8 sequence would spoil a whole scrape.
  static bool is_subject_character(char c) { return c >= ' ' && c <= '~'; }
  std::size_t bytes() const {
    return 1 + 1 + code.name().size() + 2 + text.size() +
           (subject.empty() ? 0 : 1 + subject.size());
  }

  static void layout(auto& codec, auto& x) {
    bool has_subject = !x.subject.empty();
    codec.flags(x.is_error, has_subject);
    codec(x.code);
    codec.blob16(x.text);
    if (has_subject) codec(x.subject);
    codec.require(has_subject != x.subject.empty() && x.subject.size() <= kSubjectBytesMax);
    codec.require(std::ranges::all_of(x.subject, is_subject_character));
    codec.require(!x.code.empty() && x.code.name().size() <= kCodeBytesMax);
    codec.require(x.code.name().find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_") ==
                  std::string::npos);
    codec.require(x.text.size() <= kTextBytesMax);
  }
  friend bool operator==(const HealthProblem&, const HealthProblem&) = default;
};

struct Health {
  static constexpr ControlType kControlType = ControlType::kHealth;
  static constexpr std::size_t kProblemsMax = 8;
  static constexpr std::size_t kBytesMax = std::size_t{7} << 10;

  std::set<Prefix> blocked_routes{};  // advertised, but not forwarded
  std::vector<HealthProblem> problems{};

  static void layout(auto& codec, auto& x) {
    codec.list(x.blocked_routes, kAdvertisedRoutesMax);
    codec.list(x.problems, kProblemsMax);
  }
  friend bool operator==(const Health&, const Health&) = default;
};

struct SightingsRequest {
  static constexpr ControlType kControlType = ControlType::kSightingsRequest;
  static constexpr std::size_t kBytesMax = 1 + kIdBytes;

  std::optional<Id> from{};  // unset for the first page

  static void layout(auto& codec, auto& x) { codec(x.from); }
  friend bool operator==(const SightingsRequest&, const SightingsRequest&) = default;
};

struct NodeSighting {
  Id id;
  bool is_online = false;
  bool has_stopped = false;     // it sent GOODBYE
  std::uint64_t last_seen = 0;  // Unix seconds
  std::string software_version{};
  std::optional<std::vector<HealthProblem>> problems{};  // unset if it has not reported

  std::size_t bytes() const {
    std::size_t out = kIdBytes + 1 + 8 + 1 + software_version.size();
    if (!problems) return out;
    for (const HealthProblem& problem : *problems) out += problem.bytes();
    return out + 1;
  }

  static void layout(auto& codec, auto& x) {
    bool has_problems = x.problems.has_value();
    codec(x.id);
    codec.flags(x.is_online, x.has_stopped, has_problems);
    codec(x.last_seen, x.software_version);
    if (has_problems) codec.list(codec.present(x.problems), Health::kProblemsMax);
  }
  friend bool operator==(const NodeSighting&, const NodeSighting&) = default;
};

struct Sightings {
  static constexpr ControlType kControlType = ControlType::kSightings;
  static constexpr std::size_t kBytesMax = std::size_t{32} << 10;  // about 1000 healthy nodes

  std::optional<Id> from{};
  std::optional<Id> next{};  // unset on the last page
  std::vector<NodeSighting> nodes{};

  static void layout(auto& codec, auto& x) {
    codec.require(codec.size() <= kBytesMax, Drop::kTooLong);
    codec(x.from, x.next, x.nodes);
  }
  friend bool operator==(const Sightings&, const Sightings&) = default;
};

}  // namespace ginnel::wire
