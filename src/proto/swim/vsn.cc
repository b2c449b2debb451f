#include "proto/swim/vsn.h"

#include <algorithm>

namespace ginnel::swim {
namespace {

struct Range {
  std::uint8_t min = 0;
  std::uint8_t max = 255;
  void narrow(std::uint8_t low, std::uint8_t high) {
    min = std::max(min, low);
    max = std::min(max, high);
  }
  bool contains(std::uint8_t v) const { return min <= v && v <= max; }
  std::string text() const { return "[" + std::to_string(min) + ", " + std::to_string(max) + "]"; }
};

Fail<std::string> incompatible(const MemberVersion& entry, std::string_view what,
                               std::uint8_t current, const Range& common) {
  const std::string conflict = common.min <= common.max ? "the cluster requires " + common.text()
                                                        : "the members have no version in common";
  return Fail("member \"" + std::string(entry.name) + "\" uses " + std::string(what) + " " +
              std::to_string(current) + " (supports " + format_ranges(entry.vsn) + "), but " +
              conflict);
}

}  // namespace

std::optional<Vsn> Vsn::from_wire(ConstBytes bytes) {
  if (bytes.size() != kBytes) return std::nullopt;
  const auto at = [&](std::size_t i) { return std::to_integer<std::uint8_t>(bytes[i]); };
  return Vsn{at(0), at(1), at(2), at(3), at(4), at(5)};
}

std::array<std::byte, Vsn::kBytes> Vsn::wire() const {
  return {std::byte{p_min}, std::byte{p_max}, std::byte{p_cur},
          std::byte{d_min}, std::byte{d_max}, std::byte{d_cur}};
}

std::string format_ranges(const Vsn& vsn) {
  return "protocol " + Range{vsn.p_min, vsn.p_max}.text() + ", delegate protocol " +
         Range{vsn.d_min, vsn.d_max}.text();
}

Result<void, std::string> check_versions(std::span<const MemberVersion> entries) {
  Range protocol;
  Range delegate;
  for (const MemberVersion& entry : entries) {
    if (!entry.alive || entry.vsn == kNoVsn) continue;
    protocol.narrow(entry.vsn.p_min, entry.vsn.p_max);
    delegate.narrow(entry.vsn.d_min, entry.vsn.d_max);
  }
  for (const MemberVersion& entry : entries) {
    if (entry.vsn == kNoVsn) continue;
    if (!protocol.contains(entry.vsn.p_cur)) {
      return incompatible(entry, "protocol", entry.vsn.p_cur, protocol);
    }
    if (!delegate.contains(entry.vsn.d_cur)) {
      return incompatible(entry, "delegate protocol", entry.vsn.d_cur, delegate);
    }
  }
  return {};
}

}  // namespace ginnel::swim
