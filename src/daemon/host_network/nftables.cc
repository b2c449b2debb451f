#include "daemon/host_network/nftables.h"

#include <netinet/in.h>
// These headers must be included after netinet/in.h.
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <csignal>
#include <cstdlib>
#include <thread>

#include "base/reader.h"
#include "io/linux/netlink_message.h"
#include "io/linux/privileges.h"

namespace ginnel::daemon {
namespace {

constexpr int kNftTimeoutMs = 20'000;
constexpr const char* kNftPaths[] = {"/usr/sbin/nft", "/sbin/nft"};

// An interactive nft prints nothing on success, so a second command marks the end of the output.
constexpr const char* kEndCommand = "describe meta mark\n";
constexpr const char* kEndOutput = "datatype";

// With an `input` of its own, the process is detached.
Result<io::ChildProcess, Error> spawn_nft(const std::string& option,
                                          const io::Fd* input = nullptr) {
  using Mode = io::ChildProcess::Mode;
  for (const char* program : kNftPaths) {
    auto child = io::ChildProcess::spawn(
        {program, option}, {.mode = input ? Mode::kDetached : Mode::kCapture,
                            .environment = {{"HOME", "/dev/null"}},  // no history file
                            .inherit_environment = false,
                            .capability = CAP_NET_ADMIN,
                            .input = input});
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
// `set` selects the set whose elements are dumped.
template <class Visit>
void dump_objects(unsigned message, const std::string& table, const Visit& visit,
                  const std::string& set = "") {
  static_assert(int{NFTA_RULE_TABLE} == int{NFTA_OBJ_TABLE});
  static_assert(int{NFTA_RULE_TABLE} == int{NFTA_SET_ELEM_LIST_TABLE});
  const std::uint8_t family = set.empty() ? NFPROTO_UNSPEC : NFPROTO_INET;
  const io::Fd socket(::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_NETFILTER));
  io::NetlinkRequest request(static_cast<std::uint16_t>(NFNL_SUBSYS_NFTABLES << 8 | message),
                             NLM_F_DUMP, nfgenmsg{family, NFNETLINK_V0, 0});
  if (!table.empty())
    request.attribute(NFTA_RULE_TABLE, std::as_bytes(std::span(table.c_str(), table.size() + 1)));
  if (!set.empty())
    request.attribute(NFTA_SET_ELEM_LIST_SET,
                      std::as_bytes(std::span(set.c_str(), set.size() + 1)));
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

NftCounters with_drops_of(const NftCounters& counters, NftCounters totals) {
  constexpr std::string_view kPrefix = "drop_";
  for (const auto& [name, packets] : counters) {
    if (name.starts_with(kPrefix)) totals[name.substr(kPrefix.size())] += packets;
  }
  return totals;
}

std::string owned_table_commands(const std::string& name, const std::string& body) {
  std::string line = "table inet " + name + " { flags owner;" + body + "}";
  std::ranges::replace(line, '\n', ';');
  return line + "\n" + kEndCommand;
}

// A holder is the nft process that owns the copy of a PersistentTable. Its input is a netlink
// socket, whose port is part of the copy's name. Sending to that port requires CAP_NET_ADMIN, and
// unlike a signal, it works across users and PID namespaces.
std::string copy_prefix(const std::string& table) { return table + "_held_"; }

std::string copy_name(const std::string& table, std::uint32_t port) {
  return copy_prefix(table) + std::to_string(port);
}

std::vector<std::uint32_t> find_holders(const std::string& table) {
  const std::string prefix = copy_prefix(table);
  std::vector<std::uint32_t> out;
  dump_objects(NFT_MSG_GETTABLE, "", [&](int, ConstBytes object) {
    const std::string name = string_attribute(object, NFTA_TABLE_NAME);
    if (!name.starts_with(prefix)) return;
    std::uint32_t port = 0;
    std::from_chars(name.data() + prefix.size(), name.data() + name.size(), port);
    if (port != 0 && name == copy_name(table, port)) out.push_back(port);
  });
  return out;
}

// nft reads one byte at a time, which would truncate longer datagrams.
bool send_to_holder(std::uint32_t port, std::string_view commands) {
  const io::Fd socket(::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_NETFILTER));
  const timeval timeout{kNftTimeoutMs / 1000, 0};
  ::setsockopt(socket.get(), SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
  sockaddr_nl address{AF_NETLINK, 0, port, 0};
  auto* const generic = reinterpret_cast<sockaddr*>(&address);
  socklen_t size = sizeof address;
  if (::connect(socket.get(), generic, size) != 0 ||
      ::getsockname(socket.get(), generic, &size) != 0)
    return false;
  if (address.nl_pid == port) return false;  // the holder has died, and this socket got its port
  return std::ranges::all_of(commands,
                             [&](char byte) { return ::send(socket.get(), &byte, 1, 0) == 1; });
}

Result<void, Error> stop_holder(const std::string& table, std::uint32_t port) {
  const bool was_told = send_to_holder(port, "\nquit\n");
  for (int waited_ms = 0; count_rules(copy_name(table, port)) > 0; ++waited_ms) {
    if (!was_told || waited_ms == kNftTimeoutMs) {
      return Fail(Error{Errc::kPermission, "cannot remove the table " + copy_name(table, port),
                        "end the nft process that owns it"});
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  return {};
}

struct HolderInput {
  io::Fd socket;
  std::uint32_t port = 0;
};

std::optional<HolderInput> open_holder_input() {
  io::Fd input(::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_NETFILTER));
  sockaddr_nl address{AF_NETLINK, 0, 0, 0};
  auto* const generic = reinterpret_cast<sockaddr*>(&address);
  socklen_t size = sizeof address;
  if (::bind(input.get(), generic, size) != 0 || ::getsockname(input.get(), generic, &size) != 0)
    return std::nullopt;
  return HolderInput{std::move(input), address.nl_pid};
}

std::optional<std::uint32_t> spawn_holder(const std::string& table, const std::string& body) {
  auto input = open_holder_input();
  if (!input) return std::nullopt;
  auto child = spawn_nft("--interactive", &input->socket);
  if (!child) return std::nullopt;
  child->wait();
  input->socket.close();
  const std::uint32_t port = input->port;
  if (send_to_holder(port, owned_table_commands(copy_name(table, port), body)) &&
      child->exchange("", kEndOutput, kNftTimeoutMs) && count_rules(copy_name(table, port)) > 0)
    return port;
  (void)stop_holder(table, port);
  return std::nullopt;
}

// Fails as soon as the holder exits or reports an error on `errors`.
bool wait_for_copy(const std::string& name, const io::Fd& errors) {
  std::string text;
  for (int waited_ms = 0; count_rules(name) == 0; ++waited_ms) {
    std::array<char, 256> buffer;
    const ssize_t size = ::recv(errors.get(), buffer.data(), buffer.size(), MSG_DONTWAIT);
    if (size > 0) text.append(buffer.data(), static_cast<std::size_t>(size));
    if (size == 0 || text.find("Error") != text.npos || waited_ms == kNftTimeoutMs) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  return true;
}

// The service at `path` runs exec_table_holder() for each connection.
std::optional<std::uint32_t> request_holder(std::string_view path, const std::string& table,
                                            const std::string& body) {
  const io::Fd service(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const timeval timeout{kNftTimeoutMs / 1000, 0};
  ::setsockopt(service.get(), SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
  sockaddr_un address{AF_UNIX, ""};
  path.copy(address.sun_path, sizeof address.sun_path - 1);
  std::uint32_t port = 0;
  if (::connect(service.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) != 0 ||
      ::recv(service.get(), &port, sizeof port, MSG_WAITALL) != ssize_t{sizeof port})
    return std::nullopt;
  const std::string name = copy_name(table, port);
  if (send_to_holder(port, owned_table_commands(name, body)) && wait_for_copy(name, service))
    return port;
  (void)stop_holder(table, port);
  return std::nullopt;
}

}  // namespace

Error exec_table_holder() {
  const auto input = open_holder_input();
  if (input && ::dup2(input->socket.get(), STDIN_FILENO) == STDIN_FILENO &&
      ::write(STDERR_FILENO, &input->port, sizeof input->port) > 0) {
    const char* const environment[] = {"HOME=/dev/null", nullptr};  // no history file
    for (const char* program : kNftPaths)
      ::execle(program, program, "--interactive", static_cast<char*>(nullptr), environment);
  }
  return {Errc::kPermission, "cannot run nft", "apt install nftables"};
}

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
  body_.reset();
  if (auto done = replace_copy(body); !done) return done;
  body_ = body;
  earlier_drops_ = std::move(drops_before);
  // Counting zero rules means that the table has already been removed again.
  rules_ = body.empty() ? 0 : std::max<std::size_t>(count_rules(name_), 1);
  return {};
}

Result<void, Error> PersistentTable::replace_copy(const std::string& body) {
  const std::vector<std::uint32_t> previous = find_holders(name_);
  // No process outlives the first one of a container.
  if (copy_ == Copy::kHeld && !body.empty() && ::getpid() != 1) {
    const char* service = std::getenv("NFT_HOLDER_SOCKET");
    auto started = service ? request_holder(service, name_, body) : spawn_holder(name_, body);
    lacks_copy_ = !started;
    // systemd kills a child along with the daemon, but until then it can replace an outdated copy.
    if (!started && service) started = spawn_holder(name_, body);
    // Old kernels support no copy, but an earlier one shows that this kernel does.
    if (!started && (holder_ || !previous.empty()))
      return Fail(nft_error("cannot protect the table " + name_ + " from a flush"));
    holder_ = started;
  } else {
    holder_.reset();
    lacks_copy_ = false;
  }
  Result<void, Error> out;
  for (const std::uint32_t port : previous) {
    if (port == holder_) continue;  // the previous holder has just died
    if (auto done = stop_holder(name_, port); !done) out = std::move(done);
  }
  return out;
}

NftCounters PersistentTable::counters() const {
  NftCounters out = read_counters(name_);
  for (const std::uint32_t port : holder_ ? std::vector{*holder_} : find_holders(name_)) {
    for (const auto& [name, packets] : read_counters(copy_name(name_, port))) out[name] += packets;
  }
  return out;
}

NftCounters PersistentTable::drops() const {
  return rules_ > 0 ? with_drops_of(counters(), earlier_drops_) : earlier_drops_;
}

bool PersistentTable::has_rules() const {
  return count_rules(name_) > 0 || !find_holders(name_).empty();
}

bool PersistentTable::is_damaged() const {
  return (rules_ > 0 && count_rules(name_) != rules_) ||
         (holder_ && count_rules(copy_name(name_, *holder_)) == 0);
}

OwnedTable::~OwnedTable() {
  if (owner_) stop_nft(*owner_);
}

// Each version has its own process, because an interactive nft keeps all its input in memory.
Result<void, Error> OwnedTable::load(const std::string& body) {
  if (owner_ && body == body_ && !is_damaged()) return {};
  auto child = spawn_nft("--interactive");
  if (!child) return Fail(child.error());
  const std::string next = prefix_ + "_" + std::to_string(generation_ + 1);
  const auto output = child->exchange(owned_table_commands(next, body), kEndOutput, kNftTimeoutMs);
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
  return owner_ ? with_drops_of(read_counters(name()), earlier_drops_) : earlier_drops_;
}

bool OwnedTable::is_damaged() const { return owner_ && count_rules(name()) == 0; }

bool is_nft_installed() {
  return std::ranges::any_of(kNftPaths, [](const char* path) { return ::access(path, F_OK) == 0; });
}

NftCounters read_counters(const std::string& table) {
  NftCounters out;
  dump_objects(NFT_MSG_GETOBJ, table, [&](int, ConstBytes object) {
    const ConstBytes data = find_attribute(object, NFTA_OBJ_DATA);
    out[string_attribute(object, NFTA_OBJ_NAME)] =
        Reader(find_attribute(data, NFTA_COUNTER_PACKETS)).u64be();
  });
  return out;
}

std::set<ByteVector> read_set(const std::string& table, const std::string& set) {
  std::set<ByteVector> out;
  const auto add = [&](unsigned, ConstBytes element) {
    out.insert(
        to_vector(find_attribute(find_attribute(element, NFTA_SET_ELEM_KEY), NFTA_DATA_VALUE)));
  };
  const auto add_all = [&](int, ConstBytes list) {
    io::for_each_attribute(find_attribute(list, NFTA_SET_ELEM_LIST_ELEMENTS), add);
  };
  dump_objects(NFT_MSG_GETSETELEM, table, add_all, set);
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
