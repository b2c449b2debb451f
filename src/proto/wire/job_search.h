// The request by which a producer finds the consumers that have its jobs (docs/protocol.md, 9.2).
//
//   request   0  channel text8    …  {label u64le}…
//   reply     for each label, the byte 1 if the receiver has the job or has handled it, or else 0
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "proto/wire/fields.h"
#include "proto/wire/kcp_stream.h"

namespace ginnel::wire {

struct JobSearch {
  static constexpr std::size_t kLabelsMax = 1024;

  std::string channel;
  std::vector<std::uint64_t> labels = {};
};

inline ByteVector encode_job_search(const JobSearch& search) {
  ByteVector out(1 + search.channel.size() + sizeof(std::uint64_t) * search.labels.size());
  Writer w(out);
  write_text8(w, search.channel);
  for (const std::uint64_t label : search.labels) w.u64le(label);
  return out;
}

inline std::optional<JobSearch> parse_job_search(ConstBytes body) {
  Reader r(body);
  JobSearch out{std::string(as_string_view(read_text8(r)))};
  while (r.ok() && !r.finished() && out.labels.size() < JobSearch::kLabelsMax)
    out.labels.push_back(r.u64le());
  if (!r.finished() || !is_valid_channel(out.channel)) return std::nullopt;
  return out;
}

}  // namespace ginnel::wire
