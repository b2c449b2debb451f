// Queries the host's DNS servers directly, bypassing /etc/hosts, which contains our own entries.
#include <arpa/nameser.h>
#include <netdb.h>
#include <resolv.h>
#include <spdlog/fmt/fmt.h>
#include <spdlog/fmt/ranges.h>

#include <algorithm>
#include <array>
#include <set>

#include "daemon/dns/short_names.h"
#include "io/blocking.h"

namespace ginnel::daemon {
namespace {

// Per server; resolv.conf lists at most three.
constexpr int kServerTimeoutSeconds = 1;
constexpr std::size_t kResponseBytesMax = 4096;

bool is_ginnel_name(const std::string& name) { return name.ends_with(".ginnel.internal"); }

class Resolver {
 public:
  Resolver() : ready_(::res_ninit(&state_) == 0) {
    state_.retrans = kServerTimeoutSeconds;
    state_.retry = 1;
  }
  ~Resolver() {
    if (ready_) ::res_nclose(&state_);
  }
  Resolver(const Resolver&) = delete;

  std::vector<std::string> search_domains() const {
    return {std::begin(state_.dnsrch), std::ranges::find(state_.dnsrch, nullptr)};
  }
  // The name itself and with each search domain appended (resolv.conf(5)). Of two ginnel networks,
  // the earlier one in the list keeps a name, so that their servers never wait for each other.
  std::set<std::string> candidates(const std::string& name, const std::string& own_domain) const {
    std::set<std::string> out{name};
    bool is_past_own = false;
    for (const std::string& domain : search_domains()) {
      is_past_own = is_past_own || domain == own_domain;
      if (is_past_own && is_ginnel_name(domain)) continue;
      if (!domain.empty() && domain != ".") out.insert(name + "." + domain);
    }
    return out;
  }
  NameStatus query(const std::string& name, ns_type type, const std::vector<Address>& own);
  bool ready() const { return ready_; }

 private:
  struct __res_state state_{};
  bool ready_;
};

NameStatus Resolver::query(const std::string& name, ns_type type, const std::vector<Address>& own) {
  std::array<unsigned char, kResponseBytesMax> response{};
  io::assert_may_block("a DNS query");
  const int size = ::res_nquery(&state_, name.c_str(), ns_c_in, type, response.data(),
                                static_cast<int>(response.size()));
  if (size < 0) return state_.res_h_errno == TRY_AGAIN ? NameStatus::kUnknown : NameStatus::kUnused;
  const auto length = std::min(static_cast<std::size_t>(size), response.size());
  const auto found = dns::parse_addresses(std::as_bytes(std::span(response).first(length)));
  for (const Address& address : found.value_or(std::vector<Address>())) {
    // A local DNS server may serve our own /etc/hosts entry, which is not a conflict.
    if (std::ranges::count(own, address) == 0) return NameStatus::kInUse;
  }
  return NameStatus::kUnused;
}

}  // namespace

std::string read_search_domains() {
  return fmt::format("{}", fmt::join(Resolver().search_domains(), " "));
}

NameStatus query_resolver(const std::string& own_domain, const std::string& name,
                          const std::vector<Address>& own) {
  Resolver resolver;
  if (!resolver.ready()) return NameStatus::kUnknown;
  for (const std::string& candidate : resolver.candidates(name, own_domain)) {
    for (const ns_type type : {ns_t_a, ns_t_aaaa}) {
      const NameStatus status = resolver.query(candidate, type, own);
      if (status == NameStatus::kInUse && is_ginnel_name(candidate))
        return NameStatus::kOtherNetwork;
      if (status != NameStatus::kUnused) return status;
    }
  }
  return NameStatus::kUnused;
}

}  // namespace ginnel::daemon
