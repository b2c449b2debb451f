// Sums up the matching rows that are not on the requested page of a listing.
#pragma once
#include "local_api/doc/codec.h"

namespace ginnel::doc {

struct Omitted {
  std::size_t count = 0;
  std::map<std::string, std::size_t> states;
  std::size_t unhealthy = 0;                 // nodes only
  std::map<std::string, std::size_t> paths;  // this and the rest are for peers only
  std::size_t relayed = 0;                   // although they have tried a direct path
  double rx_rate = 0;
  double tx_rate = 0;
  GINNEL_FIELDS(count, states, (unhealthy, omit_empty), (paths, omit_empty), (relayed, omit_empty),
                (rx_rate, omit_empty), (tx_rate, omit_empty))

  // Counts a row in `out`, which is unset as long as the page has every match.
  static Omitted& add(std::optional<Omitted>& out, std::string_view state) {
    if (!out) out.emplace();
    ++out->count;
    ++out->states[std::string(state)];
    return *out;
  }
};

}  // namespace ginnel::doc
