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
  const std::size_t problems = r.u8();
  if (problems > Health::kProblemsMax) return parse_error(r, Drop::kTooMany);
  while (out.problems.size() < problems) {
    auto problem = read_health_problem(r);
    if (!problem) return parse_error(r);
    out.problems.push_back(*std::move(problem));
  }
  return finish(r, std::move(out));
}

void encode(const Health& health, Writer& w) {
  w.u8(static_cast<std::uint8_t>(health.blocked_routes.size()));
  for (const Prefix& range : health.blocked_routes)
    w.put(bytes_of(range.address.bytes)).u8(range.length);
  w.u8(static_cast<std::uint8_t>(health.problems.size()));
  for (const HealthProblem& problem : health.problems) {
    w.u8(problem.is_error ? 1 : 0);
    write_text8(w, problem.code);
    write_blob16(w, bytes_of(problem.text));
  }
}

}  // namespace ginnel::wire
