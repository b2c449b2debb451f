// Asks the host's DNS servers without reading /etc/hosts, because that file has our own names.
#include <arpa/nameser.h>
#include <netdb.h>
#include <resolv.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <set>

#include "daemon/dns/bare_names.h"

namespace ginnel::runtime {
namespace {

// Each server has this long to answer. resolv.conf has at most three servers.
constexpr int kServerSeconds = 1;
constexpr std::size_t kAnswerBytesMax = 4096;

class Resolver {
 public:
  Resolver() : ready_(::res_ninit(&state_) == 0) {
    state_.retrans = kServerSeconds;
    state_.retry = 1;
  }
  ~Resolver() {
    if (ready_) ::res_nclose(&state_);
  }
  Resolver(const Resolver&) = delete;

  // "bob" with each search domain (resolv.conf(5)), and "bob" alone.
  std::set<std::string> candidates(const std::string& name) const {
    std::set<std::string> out{name};
    for (const char* const* domain = state_.dnsrch; *domain != nullptr; ++domain) {
      if (std::strcmp(*domain, ".") != 0 && **domain != '\0') out.insert(name + "." + *domain);
    }
    return out;
  }
  Meaning ask(const std::string& name, ns_type type, const std::vector<Address>& own);
  bool ready() const { return ready_; }

 private:
  struct __res_state state_{};
  bool ready_;
};

std::optional<Address> address_of(const ns_rr& record) {
  const auto* bytes = ns_rr_rdata(record);
  if (ns_rr_type(record) == ns_t_a && ns_rr_rdlen(record) == 4)
    return Address::v4(bytes[0], bytes[1], bytes[2], bytes[3]);
  if (ns_rr_type(record) != ns_t_aaaa || ns_rr_rdlen(record) != 16) return std::nullopt;
  Address out;
  std::copy_n(bytes, 16, out.bytes.begin());
  return out;
}

Meaning Resolver::ask(const std::string& name, ns_type type, const std::vector<Address>& own) {
  std::array<unsigned char, kAnswerBytesMax> answer{};
  const int size = ::res_nquery(&state_, name.c_str(), ns_c_in, type, answer.data(),
                                static_cast<int>(answer.size()));
  if (size < 0) return state_.res_h_errno == TRY_AGAIN ? Meaning::kUnknown : Meaning::kNone;
  ns_msg message;
  if (::ns_initparse(answer.data(), std::min(size, static_cast<int>(answer.size())), &message) != 0)
    return Meaning::kNone;
  for (int i = 0; i < ns_msg_count(message, ns_s_an); ++i) {
    ns_rr record;
    if (::ns_parserr(&message, ns_s_an, i, &record) != 0) break;
    const auto address = address_of(record);
    // A DNS server on this host may read /etc/hosts, where it finds our own entry for the peer.
    // That is not another meaning.
    if (address && std::ranges::count(own, *address) == 0) return Meaning::kAnother;
  }
  return Meaning::kNone;
}

}  // namespace

Meaning ask_resolver(const std::string& name, const std::vector<Address>& own) {
  Resolver resolver;
  if (!resolver.ready()) return Meaning::kUnknown;
  for (const std::string& candidate : resolver.candidates(name)) {
    for (const ns_type type : {ns_t_a, ns_t_aaaa}) {
      const Meaning meaning = resolver.ask(candidate, type, own);
      const bool is_ginnels = candidate.ends_with(".ginnel.internal");
      if (meaning == Meaning::kAnother && is_ginnels) return Meaning::kOtherNetwork;
      if (meaning != Meaning::kNone) return meaning;
    }
  }
  return Meaning::kNone;
}

}  // namespace ginnel::runtime
