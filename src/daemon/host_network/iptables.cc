#include "daemon/host_network/iptables.h"

#include <algorithm>
#include <sstream>

#include "io/clock.h"

namespace ginnel::daemon {
namespace {

// The rules have no chain of their own, since ufw fails if it cannot delete one that it has just
// flushed. Instead, each has a comment: this prefix and the name of the device.
constexpr std::string_view kOwnerPrefix = "managed-by-";
constexpr std::string_view kAnyOwner = "managed-by-ginnel";
constexpr Nanoseconds kRetryIntervalMax = 60s;

const std::array<NftChain, 4>& iptables_chains() {
  static const std::array<NftChain, 4> chains = {{{"ip", "filter", "INPUT"},
                                                  {"ip", "filter", "FORWARD"},
                                                  {"ip6", "filter", "INPUT"},
                                                  {"ip6", "filter", "FORWARD"}}};
  return chains;
}

// Plain `iptables` may be the legacy backend, which needs CAP_NET_RAW and a lock file of root.
std::string program_for(const NftChain& chain) {
  return chain.family == "ip" ? "iptables-nft" : "ip6tables-nft";
}

// Returns the device for which Ginnel has inserted a rule, or "" for another program's rule.
std::string owner_of(const std::string& rule) {
  const std::size_t comment = rule.find(kAnyOwner);
  if (comment == std::string::npos) return "";
  const std::size_t start = comment + kOwnerPrefix.size();
  return rule.substr(start, rule.find_first_of("\" ", start) - start);
}

// Each has the form "-A CHAIN ...".
Result<std::vector<std::string>, Error> list_rules(const NftChain& chain) {
  const auto output = run_netfilter_program(program_for(chain), {"-S", chain.name}, "");
  if (!output) return Fail(output.error());
  std::vector<std::string> out;
  std::istringstream lines(*output);
  for (std::string line; std::getline(lines, line);) {
    if (line.starts_with("-A ")) out.push_back(line);
  }
  return out;
}

std::vector<std::string> rules_of(const std::string& device, std::vector<std::string> rules) {
  std::erase_if(rules, [&](const std::string& rule) { return owner_of(rule) != device; });
  return rules;
}

// Deleting by number could hit the wrong rule if another program has just inserted one.
std::string deletion_of(const std::string& rule) { return "-D" + rule.substr(2) + "\n"; }

// Runs the commands in one transaction.
Result<std::string, Error> commit(const NftChain& chain, const std::string& commands) {
  return run_netfilter_program(program_for(chain) + "-restore", {"--noflush"},
                               "*filter\n" + commands + "COMMIT\n");
}

bool exists(const NftChain& chain, NftHook hook) {
  return std::ranges::any_of(chains_at(hook), [&](const NftChain& other) {
    return other.family == chain.family && other.table == chain.table && other.name == chain.name;
  });
}

std::vector<std::string> matches_for(const NftChain& chain, const std::vector<Opening>& openings) {
  const bool is_forward = chain.name == "FORWARD";
  std::vector<std::string> out;
  for (const Opening& opening : openings) {
    if (opening.is_v4 == (chain.family == "ip") && opening.is_forward == is_forward)
      out.push_back(opening.match);
  }
  // A chain that does not exist drops nothing.
  if (!out.empty() && !exists(chain, is_forward ? NftHook::kForward : NftHook::kInput)) out.clear();
  return out;
}

}  // namespace

bool is_iptables_chain(const NftChain& chain) {
  return chain.family != "inet" && chain.table == "filter" &&
         (chain.name == "INPUT" || chain.name == "FORWARD") &&
         is_netfilter_program_installed(program_for(chain));
}

void remove_iptables_rules(const std::function<bool(const std::string&)>& is_orphaned) {
  for (const NftChain& chain : iptables_chains()) {
    if (!has_rule_with(chain, kAnyOwner)) continue;
    std::string commands;
    for (const std::string& rule : list_rules(chain).value_or(std::vector<std::string>())) {
      const std::string device = owner_of(rule);
      if (!device.empty() && is_orphaned(device)) commands += deletion_of(rule);
    }
    if (!commands.empty()) (void)commit(chain, commands);
  }
}

Repair IptablesRules::apply(const std::vector<Opening>& openings) {
  auto current = std::pair(openings, ruleset_generation());
  const Instant now = io::now();
  if (attempted_ == current && (!failure_ || now < failure_->retry_at))
    return {.failure = failure_ ? std::optional(failure_->error) : std::nullopt};
  Repair out;
  for (std::size_t i = 0; i < chains_.size(); ++i) {
    const NftChain& chain = iptables_chains()[i];
    if (!is_iptables_chain(chain)) continue;
    const auto restored = update(chain, matches_for(chain, openings), chains_[i]);
    if (!restored) out.failure = restored.error();
    if (restored && *restored) out.drift = "the chain " + chain.name + " was changed";
  }
  attempted_ = std::move(current);
  // A table that iptables cannot parse fails every time, so the retries become rarer.
  const Instant since = failure_ ? failure_->since : now;
  failure_.reset();
  if (out.failure)
    failure_ = Failure{*out.failure, since, now + std::min((now - since) / 2, kRetryIntervalMax)};
  return out;
}

Result<bool, Error> IptablesRules::update(const NftChain& chain,
                                          const std::vector<std::string>& matches,
                                          Chain& state) const {
  if (matches.empty() && !has_rule_with(chain, kAnyOwner)) {
    state = {};
    return false;
  }
  auto rules = list_rules(chain);
  if (!rules) return Fail(rules.error());
  const std::vector<std::string> own = rules_of(device_, *rules);
  // Several nodes on one host must not compete for the first place.
  rules->erase(std::ranges::find(*rules, "", owner_of), rules->end());
  const bool is_intact = own == state.listing && own.size() == state.matches.size() &&
                         own == rules_of(device_, *rules);
  if (is_intact && matches == state.matches) return false;

  std::string commands;
  for (const std::string& rule : own) commands += deletion_of(rule);
  for (const std::string& match : matches) {
    commands += "-I " + chain.name + " " + match + " -m comment --comment " +
                std::string(kOwnerPrefix) + device_ + " -j ACCEPT\n";
  }
  if (const auto done = commit(chain, commands); !done) return Fail(done.error());
  rules = list_rules(chain);
  if (!rules) return Fail(rules.error());
  const bool had_rules = !state.matches.empty();
  state = {matches, rules_of(device_, *rules)};
  return had_rules && !is_intact;
}

}  // namespace ginnel::daemon
