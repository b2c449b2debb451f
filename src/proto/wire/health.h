// What does not work on a node, and what a hub knows about every node's state.
//
//   HEALTH             ranges u8;    each: address 16, length u8
//                      problems u8;  each: is_error u8, code text8, text blob16
//   SIGHTINGS_REQUEST  cursor: count u8 (0..1), id 17
//   SIGHTINGS          the request's cursor, the next cursor
//                      per node: id 17, flags u8, last_seen u64, version text8, problems if flagged
#pragma once
#include <set>
#include <vector>

#include "proto/wire/control_message.h"
#include "proto/wire/fields.h"

namespace ginnel::wire {

// An entry in the health list of `ginnel status`. It omits the suggested fix, so that no node can
// propose commands to a hub's administrator.
struct HealthProblem {
  static constexpr std::size_t kCodeBytesMax = 32;
  static constexpr std::size_t kTextBytesMax = 512;

  std::string code;  // of A-Z, 0-9 and '_'
  bool is_error = false;
  std::string text{};
  friend bool operator==(const HealthProblem&, const HealthProblem&) = default;
};

struct Health {
  static constexpr ControlType kControlType = ControlType::kHealth;
  static constexpr std::size_t kProblemsMax = 8;
  static constexpr std::size_t kBytesMax = std::size_t{6} << 10;

  std::set<Prefix> blocked_routes{};  // advertised, but not forwarded
  std::vector<HealthProblem> problems{};
  friend bool operator==(const Health&, const Health&) = default;
};
// Errors: kTooMany, kBadField.
Result<Health, Drop> parse_health(ConstBytes body);
void encode(const Health& health, Writer& w);

struct SightingsRequest {
  static constexpr ControlType kControlType = ControlType::kSightingsRequest;
  static constexpr std::size_t kBytesMax = 1 + kIdBytes;

  std::optional<Id> from{};  // unset for the first page
  friend bool operator==(const SightingsRequest&, const SightingsRequest&) = default;
};
Result<SightingsRequest, Drop> parse_sightings_request(ConstBytes body);
void encode(const SightingsRequest& request, Writer& w);

struct NodeSighting {
  Id id;
  bool is_online = false;
  bool has_stopped = false;     // it sent GOODBYE
  std::uint64_t last_seen = 0;  // Unix seconds
  std::string software_version{};
  std::optional<std::vector<HealthProblem>> problems{};  // unset if it has not reported

  std::size_t bytes() const;
  friend bool operator==(const NodeSighting&, const NodeSighting&) = default;
};

struct Sightings {
  static constexpr ControlType kControlType = ControlType::kSightings;
  static constexpr std::size_t kBytesMax = std::size_t{32} << 10;  // about 1000 healthy nodes

  std::optional<Id> from{};
  std::optional<Id> next{};  // unset on the last page
  std::vector<NodeSighting> nodes{};
  friend bool operator==(const Sightings&, const Sightings&) = default;
};
// Errors: kTooLong, kTooMany (problems of one node), kBadField.
Result<Sightings, Drop> parse_sightings(ConstBytes body);
void encode(const Sightings& sightings, Writer& w);

}  // namespace ginnel::wire
