#include "proto/wire/health.h"

#include "base/route_rule.h"

namespace ginnel::wire {
namespace {

std::optional<HealthProblem> read_health_problem(Reader& r) {
  const std::uint8_t is_error = r.u8();
  HealthProblem out{std::string(as_string_view(read_text8(r))), is_error == 1};
  out.text = as_string_view(read_blob16(r));
  const bool is_valid =
      is_error <= 1 && !out.code.empty() && out.code.size() <= HealthProblem::kCodeBytesMax &&
      out.code.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_") == std::string::npos &&
      out.text.size() <= HealthProblem::kTextBytesMax;
  return is_valid ? std::optional(std::move(out)) : std::nullopt;
}

Result<std::vector<HealthProblem>, Drop> read_health_problems(Reader& r) {
  const std::size_t count = r.u8();
  if (count > Health::kProblemsMax) return parse_error(r, Drop::kTooMany);
  std::vector<HealthProblem> out;
  while (out.size() < count) {
    auto problem = read_health_problem(r);
    if (!problem) return parse_error(r);
    out.push_back(*std::move(problem));
  }
  return out;
}

void write_health_problems(Writer& w, const std::vector<HealthProblem>& problems) {
  w.u8(static_cast<std::uint8_t>(problems.size()));
  for (const HealthProblem& problem : problems) {
    w.u8(problem.is_error ? 1 : 0);
    write_text8(w, problem.code);
    write_blob16(w, bytes_of(problem.text));
  }
}

constexpr std::uint8_t kSightingOnline = 1;
constexpr std::uint8_t kSightingStopped = 2;
constexpr std::uint8_t kSightingHasProblems = 4;

bool read_sightings_cursor(Reader& r, std::optional<Id>& out) {
  const std::uint8_t count = r.u8();
  if (count == 1) out = read_id(r);
  return count == 0 || out.has_value();
}

void write_sightings_cursor(Writer& w, const std::optional<Id>& cursor) {
  w.u8(cursor ? 1 : 0);
  if (cursor) write_id(w, *cursor);
}

}  // namespace

Result<Health, Drop> parse_health(ConstBytes body) {
  Reader r(body);
  Health out;
  const std::size_t ranges = r.u8();
  if (ranges > kAdvertisedRoutesMax) return parse_error(r, Drop::kTooMany);
  while (out.blocked_routes.size() < ranges) {
    const Prefix range{Address{r.array<16>()}, r.u8()};
    const bool is_ascending = out.blocked_routes.empty() || *out.blocked_routes.rbegin() < range;
    if (range.length > 128 || !is_ascending) return parse_error(r);
    out.blocked_routes.insert(range);
  }
  auto problems = read_health_problems(r);
  if (!problems) return Fail(problems.error());
  out.problems = *std::move(problems);
  return finish(r, std::move(out));
}

void encode(const Health& health, Writer& w) {
  w.u8(static_cast<std::uint8_t>(health.blocked_routes.size()));
  for (const Prefix& range : health.blocked_routes)
    w.put(bytes_of(range.address.bytes)).u8(range.length);
  write_health_problems(w, health.problems);
}

Result<SightingsRequest, Drop> parse_sightings_request(ConstBytes body) {
  Reader r(body);
  SightingsRequest out;
  if (!read_sightings_cursor(r, out.from)) return parse_error(r);
  return finish(r, out);
}

void encode(const SightingsRequest& request, Writer& w) { write_sightings_cursor(w, request.from); }

std::size_t NodeSighting::bytes() const {
  std::size_t out = kIdBytes + 1 + 8 + 1 + software_version.size();
  if (!problems) return out;
  for (const HealthProblem& problem : *problems)
    out += 1 + 1 + problem.code.size() + 2 + problem.text.size();
  return out + 1;
}

Result<Sightings, Drop> parse_sightings(ConstBytes body) {
  if (body.size() > Sightings::kBytesMax) return Fail(Drop::kTooLong);
  Reader r(body);
  Sightings out;
  if (!read_sightings_cursor(r, out.from) || !read_sightings_cursor(r, out.next))
    return parse_error(r);
  while (r.ok() && r.remaining() > 0) {
    const auto id = read_id(r);
    const std::uint8_t flags = r.u8();
    if (!id || flags > (kSightingOnline | kSightingStopped | kSightingHasProblems))
      return parse_error(r);
    out.nodes.push_back({.id = *id,
                         .is_online = (flags & kSightingOnline) != 0,
                         .has_stopped = (flags & kSightingStopped) != 0,
                         .last_seen = r.u64le(),
                         .software_version = std::string(as_string_view(read_text8(r)))});
    if ((flags & kSightingHasProblems) == 0) continue;
    auto problems = read_health_problems(r);
    if (!problems) return Fail(problems.error());
    out.nodes.back().problems = *std::move(problems);
  }
  return finish(r, std::move(out));
}

void encode(const Sightings& sightings, Writer& w) {
  write_sightings_cursor(w, sightings.from);
  write_sightings_cursor(w, sightings.next);
  for (const NodeSighting& node : sightings.nodes) {
    std::uint8_t flags = 0;
    if (node.is_online) flags |= kSightingOnline;
    if (node.has_stopped) flags |= kSightingStopped;
    if (node.problems) flags |= kSightingHasProblems;
    write_id(w, node.id);
    w.u8(flags).u64le(node.last_seen);
    write_text8(w, node.software_version);
    if (node.problems) write_health_problems(w, *node.problems);
  }
}

}  // namespace ginnel::wire
