// Candidate endpoints and their validation.
#pragma once
#include <ginnel/types.h>

#include <cstdint>
#include <vector>

#include "base/address.h"
#include "proto/path/tunnel_ranges.h"
#include "proto/wire/candidate.h"

namespace ginnel::path {

using wire::Candidate;
using wire::CandidateKind;
using wire::kCandidatesMax;

// Decides which addresses a peer may make us send to.
class CandidateFilter {
 public:
  // Loopback candidates are accepted only if these include 127.0.0.0/8.
  void set_local_subnets(std::vector<Prefix> subnets) { subnets_ = std::move(subnets); }
  // These endpoints are rejected so that we never probe ourselves.
  void set_local_candidates(std::vector<Candidate> local_candidates) {
    local_candidates_ = std::move(local_candidates);
  }
  // Overlay addresses are rejected to prevent routing loops, unless they are also in a local
  // subnet.
  void set_overlay(std::vector<Prefix> overlay) { overlay_ = std::move(overlay); }
  // Addresses routed through any tunnel are rejected.
  void set_tunnels(TunnelRanges tunnels) { tunnels_ = std::move(tunnels); }
  // These endpoints pass all checks.
  void set_exempt(std::vector<Endpoint> endpoints) { exempt_ = std::move(endpoints); }

  // Rejects unspecified, loopback, link-local (including cloud metadata), multicast, broadcast,
  // IPv4-embedding, overlay and our own addresses, and ports of well-known amplifiers.
  bool acceptable(const Endpoint& endpoint) const;
  // For an advertised endpoint, from which no packet has arrived.
  bool may_probe(const Endpoint& endpoint) const {
    return is_exempt(endpoint) || (acceptable(endpoint) && tunnels_.may_probe(endpoint.address));
  }
  // Returns up to kCandidatesMax candidates that may be probed, in order. Duplicates are merged,
  // keeping the highest kind.
  std::vector<Candidate> accept(const std::vector<Candidate>& candidates) const;
  bool is_exempt(const Endpoint& endpoint) const;
  bool is_local(const Address& address) const;
  bool is_in_overlay(const Address& address) const;
  const TunnelRanges& tunnels() const { return tunnels_; }
  const std::vector<Candidate>& local_candidates() const { return local_candidates_; }

 private:
  std::vector<Prefix> subnets_;
  std::vector<Candidate> local_candidates_;
  std::vector<Prefix> overlay_;
  TunnelRanges tunnels_;
  std::vector<Endpoint> exempt_;
};

// Classifies a direct path to a candidate.
PathKind direct_kind(CandidateKind kind, const Endpoint& endpoint, const CandidateFilter& filter);

}  // namespace ginnel::path
