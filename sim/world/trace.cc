#include "sim/world/trace.h"

#include <algorithm>
#include <cstring>

namespace ginnel::sim {
namespace {

std::string format_seconds(Instant at) {
  std::string digits = std::to_string(at.ns % 1'000'000'000);
  digits.insert(0, 9 - digits.size(), '0');
  return std::to_string(at.ns / 1'000'000'000) + "." + digits;
}

std::string_view trace_kind_name(TraceKind kind) {
  static constexpr std::array<std::string_view, static_cast<std::size_t>(TraceKind::kCount)>
      kKindNames = {"send", "deliver", "drop", "timeout", "start", "crash", "fault"};
  return kKindNames[static_cast<std::size_t>(kind)];
}

}  // namespace

std::string TraceEntry::format() const {
  std::string out =
      format_seconds(at) + " " + std::string(trace_kind_name(kind)) + " " + std::to_string(subject);
  if (kind == TraceKind::kSend || kind == TraceKind::kDeliver || kind == TraceKind::kDrop) {
    out += " " + source.text() + " > " + target.text();
  }
  if (kind == TraceKind::kDrop) return out + " " + std::string(drop_name(DropReason(detail)));
  return detail == 0 ? out : out + " " + std::to_string(detail);
}

void Trace::add_bytes(ConstBytes bytes) {
  while (!bytes.empty()) {
    std::uint64_t word = 0;
    const std::size_t size = std::min(sizeof word, bytes.size());
    std::memcpy(&word, bytes.data(), size);
    mix(word);
    bytes = bytes.subspan(size);
  }
}

std::string Trace::format(std::size_t lines_max) const {
  const std::uint64_t lines = std::min<std::uint64_t>({count_, ring_.size(), lines_max});
  std::string out;
  for (std::uint64_t i = count_ - lines; i < count_; ++i)
    out += ring_[i % ring_.size()].format() + "\n";
  return out;
}

std::uint64_t hash_of(ConstBytes bytes) {
  Trace hash(0);
  hash.add_bytes(bytes);
  hash.add({.detail = bytes.size()});
  return hash.hash();
}

}  // namespace ginnel::sim
