#include "cli/paging.h"

#include "cli/daemon.h"
#include "local_api/http/page.h"

namespace ginnel::cli {

FlagGroup page_flags() {
  return {.title = "Rows",
          .flags = {{.name = "--search",
                     .value = "TEXT",
                     .description = "only rows that contain a word of TEXT"},
                    {.name = "--offset", .value = "N", .description = "skip the first N rows"},
                    {.name = "--limit",
                     .value = "N",
                     .description = "show at most N rows",
                     .default_value = "500, or all with --json"}}};
}

Result<std::string, Error> paged_target(const Arguments& arguments, std::string target) {
  constexpr Bounds kRows{0, 1'000'000'000};
  const auto offset = integer_flag(arguments, "--offset", kRows);
  if (!offset) return Fail(offset.error());
  auto limit = integer_flag(arguments, "--limit", kRows);
  if (!limit) return Fail(limit.error());
  if (!*limit && !arguments.json) *limit = local_api::kPageRows;
  if (arguments.has("--search")) local_api::add_query(target, "search", arguments.get("--search"));
  if (*offset) local_api::add_query(target, "offset", std::to_string(**offset));
  if (*limit) local_api::add_query(target, "limit", std::to_string(**limit));
  return target;
}

std::string page_footer(std::size_t shown, const std::optional<doc::Omitted>& omitted) {
  if (!omitted) return "";
  return std::to_string(shown) + " of " + std::to_string(shown + omitted->count) +
         " shown; see --search, --offset and --limit\n";
}

}  // namespace ginnel::cli
