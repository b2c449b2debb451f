// Scores the transport on varying links, relative to TCP BBR without a tunnel.
//
// The tuning set has the first half of each recording and generated links from some seeds. The
// validation set has the second halves and other seeds. Never choose a parameter by its score on
// the validation set.
#pragma once
#include <string>

#include "sim/links/link_experiment.h"

namespace ginnel::sim::links {

enum class LinkSet : std::uint8_t { kTuning, kValidation };

struct ScoredLink {
  std::string name;
  LossyLinkConfig forward, reverse;
  Nanoseconds duration = 30s;
};

struct Score {
  double mbits = 0;
  double delay_ms = 0;  // 95th percentile of the RTT of pings beside the transfer
  double overhead = 0;  // wire bytes in both directions per payload byte
};

std::vector<ScoredLink> generated_links(LinkSet set);
// Reads NAME.down or NAME.rate, with NAME.up and NAME.delay if present. Returns nothing if a file
// is malformed.
std::vector<ScoredLink> recorded_links(LinkSet set, const std::filesystem::path& directory);

// Runs the workload of `config` on `link`, with `loss` added in both directions.
Score score(LinkExperimentConfig config, const ScoredLink& link, double loss);
// Prints a line per link if `is_verbose`, then the distributions with and without 1% loss.
void print_scores(const char* title, const LinkExperimentConfig& config,
                  const std::vector<ScoredLink>& links, bool is_verbose);

// Pauses both directions. Returns the total time without progress of the transfer, from the
// start of the pause until 20 s after its end.
Nanoseconds stall_after_pause(LinkExperiment& experiment, Nanoseconds pause);

}  // namespace ginnel::sim::links
