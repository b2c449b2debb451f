#include "daemon/host_network/nftables.h"

#include <netinet/in.h>
// These headers must be included after netinet/in.h.
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <csignal>

#include "base/reader.h"
#include "io/as_invoker.h"
#include "io/clock.h"
#include "io/linux/netlink_message.h"
#include "io/linux/privileges.h"
#include "io/system_error.h"

namespace ginnel::daemon {
namespace {

using io::find_attribute;

constexpr const char* kProgramDirectories[] = {"/usr/sbin/", "/sbin/"};
constexpr std::pair<std::uint8_t, std::string_view> kIpFamilies[] = {
    {NFPROTO_INET, "inet"}, {NFPROTO_IPV4, "ip"}, {NFPROTO_IPV6, "ip6"}};

std::atomic<Nanoseconds> nft_deadline = Nanoseconds::max();  // since Instant{}

bool is_nft_overdue() { return io::now() - Instant{} >= nft_deadline.load(); }

std::string string_attribute(ConstBytes attributes, unsigned type) {
  const std::string_view text = as_string_view(find_attribute(attributes, type));
  return std::string(text.substr(0, text.find('\0')));
}

// Calls visit(family, attributes) for each object in `table`, or in all tables if it is empty.
// A dump of rules ends after the first table of that name, unless `family` selects another.
template <class Visit>
void dump_objects(unsigned message, const std::string& table, const Visit& visit,
                  std::uint8_t family = NFPROTO_UNSPEC, const std::string& chain = "") {
  static_assert(int{NFTA_RULE_TABLE} == int{NFTA_OBJ_TABLE});
  const io::Fd socket(::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_NETFILTER));
  io::NetlinkRequest request(static_cast<std::uint16_t>(NFNL_SUBSYS_NFTABLES << 8 | message),
                             NLM_F_DUMP, nfgenmsg{family, NFNETLINK_V0, 0});
  if (!table.empty())
    request.attribute(NFTA_RULE_TABLE, std::as_bytes(std::span(table.c_str(), table.size() + 1)));
  if (!chain.empty())
    request.attribute(NFTA_RULE_CHAIN, std::as_bytes(std::span(chain.c_str(), chain.size() + 1)));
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

// Includes the table's handle, which differs in a restored copy. Empty if there is no such table.
ByteVector read_snapshot(const std::string& table) {
  static_assert(int{NFTA_RULE_TABLE} == int{NFTA_TABLE_NAME});
  ByteVector out;
  for (const unsigned message : {NFT_MSG_GETTABLE, NFT_MSG_GETRULE}) {
    dump_objects(message, table, [&](int, ConstBytes object) {
      if (string_attribute(object, NFTA_RULE_TABLE) == table)
        out.insert(out.end(), object.begin(), object.end());
    });
  }
  return out;
}

Result<io::ChildProcess, Error> spawn_netfilter_program(const std::string& name,
                                                        std::vector<std::string> arguments,
                                                        io::ChildProcess::Options options) {
  options.mode = io::ChildProcess::Mode::kCapture;
  options.inherit_environment = false;
  options.capability = CAP_NET_ADMIN;
  arguments.emplace(arguments.begin());
  for (const char* directory : kProgramDirectories) {
    arguments.front() = directory + name;
    if (auto child = io::ChildProcess::spawn(arguments, options)) return child;
  }
  return Fail(Error{Errc::kPermission, "cannot run " + name, "apt install nftables"});
}

}  // namespace

void set_nft_deadline(std::optional<Instant> deadline) {
  nft_deadline = deadline ? *deadline - Instant{} : Nanoseconds::max();
}

Result<std::string, Error> run_netfilter_program(const std::string& name,
                                                 std::vector<std::string> arguments,
                                                 const std::string& input) {
  const Error timeout{Errc::kTimeout, name + " does not respond", "nft list ruleset"};
  if (is_nft_overdue()) return Fail(timeout);
  // The owner of the node's directory could trace a child that runs as that user.
  const io::AsInvoker invoker;
  auto child = spawn_netfilter_program(name, std::move(arguments), {.environment = {}});
  if (!child) return Fail(child.error());
  auto output = child->communicate(input, SIZE_MAX, is_nft_overdue);
  if (!output) child->signal(SIGKILL);
  const io::ExitStatus status = child->wait();
  if (!output) return Fail(timeout);
  if (status.code == 0) return *std::move(output);
  return Fail(Error{Errc::kPermission, name + " failed: " + output->substr(0, output->find('\n')),
                    "this requires CAP_NET_ADMIN and a kernel with nftables and NAT support"});
}

std::uint32_t ruleset_generation() {
  std::uint32_t out = 0;
  dump_objects(NFT_MSG_GETGEN, "", [&](int, ConstBytes object) {
    out = Reader(find_attribute(object, NFTA_GEN_ID)).u32be();
  });
  return out;
}

std::string NftTable::script(const std::string& body) const {
  const std::string table = "table " + family_ + " " + name_;
  return "add " + table + "\ndelete " + table + "\n" +
         (body.empty() ? "" : table + " {\n" + body + "}\n");
}

Result<void, Error> NftTable::load(const std::string& body) {
  constexpr int kAttemptsMax = 3;
  if (!body_ && read_snapshot(name_).empty()) body_.emplace();
  if (body == body_ && !is_damaged()) return {};
  const NftCounters drops_before = drops();
  // After a concurrent transaction, the snapshot may show another program's contents.
  for (int attempt = 0; attempt < kAttemptsMax; ++attempt) {
    const std::uint32_t generation = ruleset_generation();
    if (const auto done = run_netfilter_program("nft", {"--file=-"}, script(body)); !done)
      return Fail(done.error());
    snapshot_ = read_snapshot(name_);
    if (ruleset_generation() == generation + 1) break;
  }
  body_ = body;
  earlier_drops_ = drops_before;
  ++version_;
  return {};
}

bool NftTable::is_damaged() const {
  return body_ && (read_snapshot(name_) != snapshot_ || body_->empty() != snapshot_.empty());
}

bool NftTable::has_rules() const {
  bool out = false;
  dump_objects(NFT_MSG_GETRULE, name_, [&](int, ConstBytes) { out = true; });
  return out;
}

NftCounters NftTable::counters() const {
  NftCounters out;
  dump_objects(NFT_MSG_GETOBJ, name_, [&](int, ConstBytes object) {
    const ConstBytes data = find_attribute(object, NFTA_OBJ_DATA);
    out[string_attribute(object, NFTA_OBJ_NAME)] =
        Reader(find_attribute(data, NFTA_COUNTER_PACKETS)).u64be();
  });
  return out;
}

NftCounters NftTable::drops() const {
  constexpr std::string_view kPrefix = "drop_";
  NftCounters out = earlier_drops_;
  if (snapshot_.empty()) return out;
  for (const auto& [name, packets] : counters()) {
    if (name.starts_with(kPrefix)) out[name.substr(kPrefix.size())] += packets;
  }
  return out;
}

Result<void, Error> TransientNftTable::load(const std::string& body) {
  if (pollfd exit{remover_ ? remover_->fd() : -1, POLLIN, 0}; ::poll(&exit, 1, 0) > 0)
    stop_remover();
  if (!body.empty() && !remover_) {
    if (auto started = start_remover(); !started) return started;
  }
  const auto done = table_.load(body);
  if (done && body.empty()) stop_remover();
  return done;
}

// nft runs a script only once its input has ended, and the kernel ends it when this process dies.
Result<void, Error> TransientNftTable::start_remover() {
  const std::string script = table_.script("");
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0)
    return Fail(io::system_error(errno, Errc::kInternal, "open a pipe to nft"));
  const io::Fd reader(ends[0]);
  io::Fd writer(ends[1]);
  if (::write(writer.get(), script.data(), script.size()) < 0)
    return Fail(io::system_error(errno, Errc::kInternal, "write to nft"));
  const io::AsInvoker invoker;
  auto child = spawn_netfilter_program(
      "nft", {"--file=-"}, {.environment = {}, .input = &reader, .outlives_parent = true});
  if (!child) return Fail(child.error());
  remover_ = *std::move(child);
  remover_input_ = std::move(writer);
  return {};
}

void TransientNftTable::stop_remover() {
  if (!remover_) return;
  remover_->signal(SIGKILL);
  remover_->wait();
  remover_.reset();
  remover_input_.close();
}

NftMonitor::NftMonitor()
    : socket_(::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_NETFILTER)) {
  const sockaddr_nl address{AF_NETLINK, 0, 0, 1U << (NFNLGRP_NFTABLES - 1)};
  if (::bind(fd(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
    socket_.close();
}

void NftMonitor::drain() const {
  while (::recv(fd(), nullptr, 0, 0) >= 0 || errno == ENOBUFS) continue;
}

bool is_netfilter_program_installed(const std::string& name) {
  return std::ranges::any_of(kProgramDirectories, [&](const char* directory) {
    return ::access((directory + name).c_str(), F_OK) == 0;
  });
}

std::vector<std::string> nft_table_names() {
  std::vector<std::string> out;
  dump_objects(NFT_MSG_GETTABLE, "", [&](int, ConstBytes object) {
    out.push_back(string_attribute(object, NFTA_TABLE_NAME));
  });
  return out;
}

std::vector<NftChain> chains_at(NftHook hook) {
  std::vector<NftChain> out;
  dump_objects(NFT_MSG_GETCHAIN, "", [&](int family, ConstBytes object) {
    Reader number(find_attribute(find_attribute(object, NFTA_CHAIN_HOOK), NFTA_HOOK_HOOKNUM));
    if (number.u32be() != static_cast<std::uint32_t>(hook)) return;
    for (const auto& [id, name] : kIpFamilies) {
      if (id != family) continue;
      out.push_back({std::string(name), string_attribute(object, NFTA_CHAIN_TABLE),
                     string_attribute(object, NFTA_CHAIN_NAME),
                     Reader(find_attribute(object, NFTA_CHAIN_POLICY)).u32be() == NF_DROP});
    }
  });
  return out;
}

bool has_rule_with(const NftChain& chain, std::string_view text) {
  bool out = false;
  const auto search = [&](int, ConstBytes rule) {
    out |= as_string_view(rule).find(text) != text.npos;
  };
  for (const auto& [id, name] : kIpFamilies) {
    if (name == chain.family) dump_objects(NFT_MSG_GETRULE, chain.table, search, id, chain.name);
  }
  return out;
}

}  // namespace ginnel::daemon
