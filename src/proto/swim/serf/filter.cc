#include "proto/swim/serf/filter.h"

#include <algorithm>

#include "proto/swim/go_struct.h"
#include "proto/swim/serf/pattern.h"

namespace ginnel::swim::serf {
namespace {

constexpr std::byte kNamesFilter{0};
constexpr std::byte kTag{1};

struct TagFilter {
  std::string_view tag;
  std::string_view expression;
};

Fields fields(TagFilter& m) { return {{"Tag", m.tag}, {"Expr", m.expression}}; }

bool matches_names(MsgpackReader& r, std::string_view name) {
  const std::size_t count = r.array_size();
  bool found = false;
  for (std::size_t i = 0; i < count && !r.error(); ++i) found = r.text() == name || found;
  return found && !r.error();
}

bool matches_tag(MsgpackReader& r, const Tags& tags) {
  const auto [tag, expression] = read_struct<TagFilter>(r);
  if (r.error()) return false;
  const auto pattern = Pattern::parse(expression);
  const auto value = tags.find(std::string(tag));
  return pattern && pattern->matches(value == tags.end() ? "" : value->second);
}

}  // namespace

bool within_filter_limits(std::span<const ConstBytes> filters) {
  std::size_t count = 0;
  std::size_t bytes = 0;
  Pattern::Cost total;
  for (const ConstBytes filter : filters) {
    if (filter.empty() || filter[0] != kTag) continue;
    ++count;
    bytes += filter.size();
    MsgpackReader r(filter.subspan(1));
    const Pattern::Cost cost = Pattern::estimate_cost(read_struct<TagFilter>(r).expression);
    total.unicode_classes += cost.unicode_classes;
    total.repeats += cost.repeats;
  }
  return count <= kTagFiltersMax && bytes <= kTagFilterBytesMax &&
         total.unicode_classes <= kUnicodeClassesMax && total.repeats <= kRepeatsMax;
}

bool matches_all_filters(std::span<const ConstBytes> filters, std::string_view name,
                         const Tags& tags) {
  const auto matches = [&](ConstBytes filter) { return matches_filter(filter, name, tags); };
  return within_filter_limits(filters) && std::ranges::all_of(filters, matches);
}

bool matches_filter(ConstBytes filter, std::string_view name, const Tags& tags) {
  if (filter.empty()) return false;
  MsgpackReader r(filter.subspan(1));
  if (filter[0] == kNamesFilter) return matches_names(r, name);
  return filter[0] == kTag && matches_tag(r, tags);
}

ByteVector name_filter(std::span<const std::string> names) {
  ByteVector out{kNamesFilter};
  MsgpackWriter w(out);
  w.array(names.size());
  for (const std::string& name : names) w.text(name);
  return out;
}

ByteVector tag_filter(std::string_view tag, std::string_view pattern) {
  ByteVector out;
  write_struct(kTag, TagFilter{tag, pattern}, out);
  return out;
}

}  // namespace ginnel::swim::serf
