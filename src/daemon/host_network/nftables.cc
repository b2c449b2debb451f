#include "daemon/host_network/nftables.h"

#include <netinet/in.h>
// These headers must be included after netinet/in.h.
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>

#include <algorithm>
#include <csignal>

#include "base/reader.h"
#include "io/linux/netlink_message.h"
#include "io/linux/privileges.h"

namespace ginnel::daemon {
namespace {

constexpr int kNftTimeoutMs = 20'000;

Result<io::ChildProcess, Error> spawn_nft(const std::string& option) {
  for (const char* program : {"/usr/sbin/nft", "/sbin/nft"}) {
    auto child = io::ChildProcess::spawn(
        {program, option}, {.mode = io::ChildProcess::Mode::kCapture,
                            .environment = {{"HOME", "/dev/null"}},  // no history file
                            .inherit_environment = false,
                            .capability = CAP_NET_ADMIN});
    if (child) return child;
  }
  return Fail(Error{Errc::kPermission, "cannot run nft", "apt install nftables"});
}

Error nft_error(const std::string& output) {
  return {Errc::kPermission, "nft failed: " + output.substr(0, output.find('\n')),
          "this requires CAP_NET_ADMIN and a kernel with nftables and NAT support"};
}

void stop_nft(io::ChildProcess& child) {
  child.signal(SIGKILL);
  child.wait();
}

ConstBytes find_attribute(ConstBytes attributes, unsigned wanted) {
  ConstBytes out;
  io::for_each_attribute(attributes, [&](unsigned type, ConstBytes value) {
    if (type == wanted) out = value;
  });
  return out;
}

std::string string_attribute(ConstBytes attributes, unsigned type) {
  const std::string_view text = as_string_view(find_attribute(attributes, type));
  return std::string(text.substr(0, text.find('\0')));
}

// Calls visit(family, attributes) for each object in `table`, or in all tables if it is empty.
template <class Visit>
void dump_objects(unsigned message, const std::string& table, const Visit& visit) {
  static_assert(int{NFTA_RULE_TABLE} == int{NFTA_OBJ_TABLE});
  const io::Fd socket(::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_NETFILTER));
  io::NetlinkRequest request(static_cast<std::uint16_t>(NFNL_SUBSYS_NFTABLES << 8 | message),
                             NLM_F_DUMP, nfgenmsg{NFPROTO_UNSPEC, NFNETLINK_V0, 0});
  if (!table.empty())
    request.attribute(NFTA_RULE_TABLE, std::as_bytes(std::span(table.c_str(), table.size() + 1)));
  const ConstBytes bytes = request.finish(1);
  if (::send(socket.get(), bytes.data(), bytes.size(), 0) < 0) return;
  // The kernel queues each part of a dump during the previous call, so none is ever pending.
  std::array<std::byte, 32 << 10> buffer;
  for (ssize_t size = 0;
       (size = ::recv(socket.get(), buffer.data(), buffer.size(), MSG_DONTWAIT)) > 0;) {
    io::for_each_message(ConstBytes(buffer).first(static_cast<std::size_t>(size)),
                         [&](const nlmsghdr& header, ConstBytes payload) {
                           const auto generic = io::front_as<nfgenmsg>(payload);
                           if (generic && header.nlmsg_type >= NLMSG_MIN_TYPE)
                             visit(generic->nfgen_family, payload.subspan(sizeof *generic));
                         });
  }
}

std::size_t count_rules(const std::string& table) {
  std::size_t out = 0;
  dump_objects(NFT_MSG_GETRULE, table, [&](int, ConstBytes) { ++out; });
  return out;
}

NftCounters with_drops_of(const std::string& table, NftCounters totals) {
  constexpr std::string_view kPrefix = "drop_";
  for (const auto& [name, packets] : read_counters(table)) {
    if (name.starts_with(kPrefix)) totals[name.substr(kPrefix.size())] += packets;
  }
  return totals;
}

}  // namespace

Result<void, Error> PersistentTable::load(const std::string& body) {
  if (!body_ && !has_rules()) body_.emplace();
  if (body == body_ && !is_damaged()) return {};
  const std::string table = "table inet " + name_;
  std::string commands = "add " + table + "\ndelete " + table + "\n";
  if (!body.empty()) commands += table + " {\n" + body + "}\n";
  auto child = spawn_nft("--file=-");
  if (!child) return Fail(child.error());
  NftCounters drops_before = drops();
  const std::string output = child->communicate(commands).value_or("");
  if (child->wait().code != 0) return Fail(nft_error(output));
  body_ = body;
  earlier_drops_ = std::move(drops_before);
  // Counting zero rules means that the table has already been removed again.
  rules_ = body.empty() ? 0 : std::max<std::size_t>(count_rules(name_), 1);
  return {};
}

NftCounters PersistentTable::drops() const {
  return rules_ > 0 ? with_drops_of(name_, earlier_drops_) : earlier_drops_;
}

bool PersistentTable::has_rules() const { return count_rules(name_) > 0; }

bool PersistentTable::is_damaged() const { return rules_ > 0 && count_rules(name_) != rules_; }

OwnedTable::~OwnedTable() {
  if (owner_) stop_nft(*owner_);
}

// Each version has its own process, because an interactive nft keeps all its input in memory.
Result<void, Error> OwnedTable::load(const std::string& body) {
  if (owner_ && body == body_ && !is_damaged()) return {};
  auto child = spawn_nft("--interactive");
  if (!child) return Fail(child.error());
  std::string line = "table inet " + prefix_ + "_" + std::to_string(generation_ + 1) +
                     " { flags owner;" + body + "}";
  std::ranges::replace(line, '\n', ';');
  // Success prints nothing, so a second command marks the end of the output.
  const auto output = child->exchange(line + "\ndescribe meta mark\n", "datatype", kNftTimeoutMs);
  if (!output || output->find("Error") != output->npos) {
    stop_nft(*child);
    return Fail(nft_error(output.value_or("no response")));
  }
  earlier_drops_ = drops();
  if (owner_) stop_nft(*owner_);
  owner_ = *std::move(child);
  body_ = body;
  ++generation_;
  return {};
}

NftCounters OwnedTable::drops() const {
  return owner_ ? with_drops_of(name(), earlier_drops_) : earlier_drops_;
}

bool OwnedTable::is_damaged() const { return owner_ && count_rules(name()) == 0; }

NftCounters read_counters(const std::string& table) {
  NftCounters out;
  dump_objects(NFT_MSG_GETOBJ, table, [&](int, ConstBytes object) {
    const ConstBytes data = find_attribute(object, NFTA_OBJ_DATA);
    out[string_attribute(object, NFTA_OBJ_NAME)] =
        Reader(find_attribute(data, NFTA_COUNTER_PACKETS)).u64be();
  });
  return out;
}

std::vector<NftChain> chains_at(NftHook hook) {
  const std::map<int, const char*> families = {
      {NFPROTO_INET, "inet"}, {NFPROTO_IPV4, "ip"}, {NFPROTO_IPV6, "ip6"}};
  std::vector<NftChain> out;
  dump_objects(NFT_MSG_GETCHAIN, "", [&](int family, ConstBytes object) {
    Reader number(find_attribute(find_attribute(object, NFTA_CHAIN_HOOK), NFTA_HOOK_HOOKNUM));
    if (!families.contains(family) || number.u32be() != static_cast<std::uint32_t>(hook)) return;
    out.push_back({families.at(family), string_attribute(object, NFTA_CHAIN_TABLE),
                   string_attribute(object, NFTA_CHAIN_NAME)});
  });
  return out;
}

}  // namespace ginnel::daemon
