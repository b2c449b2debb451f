#include "daemon/dns/split_monitor.h"

#include <algorithm>

#include "io/clock.h"

namespace ginnel::daemon {
namespace {

constexpr Nanoseconds kSplitCheckInterval = 5min;
constexpr int kSplitFailuresMax = 2;

}  // namespace

void SplitMonitor::check(const Domains& domains) {
  std::erase_if(states_, [&](const auto& entry) {
    const auto found = domains.find(entry.first);
    return found == domains.end() || found->second != entry.second.resolvers;
  });
  for (const auto& [domain, resolvers] : domains) {
    State& state = states_[domain];
    state.resolvers = resolvers;
    if (resolvers.empty() || state.query || io::now() < state.next_check) continue;
    const auto request = dns::write_address_query(domain, dns::Family::kIpv4);
    if (!request) continue;
    // Any response counts: a server may refuse the domain's own name and know those below it.
    const auto done = [&state](ConstBytes response) {
      state.failures = response.empty() ? std::min(state.failures + 1, kSplitFailuresMax) : 0;
      if (state.failures == 0) state.next_check = io::now() + kSplitCheckInterval;
      state.query.reset();
    };
    state.query = std::make_unique<UpstreamQuery>(loop_, health_, resolvers, dns::Transport::kUdp,
                                                  *request, done);
  }
}

std::optional<ResolverProblem> SplitMonitor::failure() const {
  for (const auto& [domain, state] : states_) {
    if (state.failures < kSplitFailuresMax) continue;
    const std::string address = state.resolvers.front().address.text();
    const std::string names = domain == kInternetDomain ? "the internet's names" : domain;
    const Error error{Errc::kUnreachable, "no resolver of " + names + " responds",
                      "check the DNS server on " + address + ", and `ginnel why " + address + "`"};
    if (domain == kInternetDomain) return ResolverProblem{error, std::nullopt};
    return ResolverProblem{error, state.resolvers.front().address};
  }
  return std::nullopt;
}

}  // namespace ginnel::daemon
