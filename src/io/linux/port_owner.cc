// Looks up the socket inode in /proc/net/{udp,tcp}[6], then searches for a "socket:[INODE]"
// descriptor.
#include "io/linux/port_owner.h"

#include <algorithm>
#include <bit>
#include <charconv>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <vector>

#include "base/bytes.h"
#include "io/as_invoker.h"

namespace ginnel::io {
namespace {

namespace fs = std::filesystem;

// "0100007F" (IPv4) or 32 digits (IPv6): 32-bit words in the machine's byte order.
std::optional<Address> parse_address(std::string_view hex) {
  auto bytes = from_hex(hex);
  if (!bytes || (bytes->size() != 4 && bytes->size() != 16)) return std::nullopt;
  if constexpr (std::endian::native == std::endian::little) {
    for (std::size_t i = 0; i < bytes->size(); i += 4) {
      std::reverse(bytes->begin() + static_cast<std::ptrdiff_t>(i),
                   bytes->begin() + static_cast<std::ptrdiff_t>(i + 4));
    }
  }
  return Address::from_wire(*bytes);
}

std::optional<Endpoint> parse_local(std::string_view text) {
  const std::size_t colon = text.find(':');
  if (colon == std::string_view::npos) return std::nullopt;
  const auto address = parse_address(text.substr(0, colon));
  std::uint16_t port = 0;
  const char* last = text.data() + text.size();
  const auto [end, error] = std::from_chars(text.data() + colon + 1, last, port, 16);
  if (!address || error != std::errc{} || end != last) return std::nullopt;
  return Endpoint{*address, port};
}

bool bind_conflicts(const Endpoint& bound, const Endpoint& requested) {
  return bound.port == requested.port &&
         (bound.address == requested.address || bound.address.is_unspecified() ||
          requested.address.is_unspecified());
}

struct SocketEntry {
  Endpoint local;
  std::string state, inode;
};

// proc(5): "sl local_address rem_address st queues timer retrnsmt uid timeout inode".
std::vector<SocketEntry> read_socket_tables(Transport transport) {
  // thread-self, not self: a thread may be in its own network namespace.
  const std::string table =
      std::string("/proc/thread-self/net/") + (transport == Transport::kUdp ? "udp" : "tcp");
  std::vector<SocketEntry> out;
  for (const char* suffix : {"", "6"}) {
    std::ifstream in(table + suffix);
    std::string line;
    std::getline(in, line);  // skip the header
    while (std::getline(in, line)) {
      std::istringstream fields(line);
      std::string sl, local, remote, state, queues, timer, retransmits, uid, timeout, inode;
      fields >> sl >> local >> remote >> state >> queues >> timer >> retransmits >> uid >>
          timeout >> inode;
      if (const auto bound = parse_local(local)) out.push_back({*bound, state, inode});
    }
  }
  return out;
}

std::vector<std::string> conflicting_inodes(Transport transport, const Endpoint& local) {
  std::vector<std::string> inodes;
  for (const SocketEntry& entry : read_socket_tables(transport)) {
    if (bind_conflicts(entry.local, local) && entry.inode != "0") inodes.push_back(entry.inode);
  }
  return inodes;
}

// Returns the first matching entry. Must not throw, since processes can exit at any time.
template <class Predicate>
std::optional<fs::path> find_entry(const fs::path& directory, Predicate&& matches) {
  std::error_code error;
  for (fs::directory_iterator it(directory, error), end; !error && it != end; it.increment(error)) {
    if (matches(it->path())) return it->path();
  }
  return std::nullopt;
}

bool refers_to_socket(const fs::path& descriptor, const std::vector<std::string>& inodes) {
  std::error_code error;
  const std::string target = fs::read_symlink(descriptor, error).string();
  return !error && std::ranges::any_of(inodes, [&](const std::string& inode) {
    return target == "socket:[" + inode + "]";
  });
}

std::optional<pid_t> parse_pid(const std::string& name) {
  pid_t pid = 0;
  const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), pid);
  if (error != std::errc{} || end != name.data() + name.size()) return std::nullopt;
  return pid;
}

}  // namespace

std::string PortOwner::text() const { return program + " (pid " + std::to_string(pid) + ")"; }

bool is_port_bound(Transport transport, const Endpoint& local) {
  return !conflicting_inodes(transport, local).empty();
}

std::set<std::uint16_t> exposed_tcp_ports() {
  constexpr std::string_view kListenState = "0A";
  std::set<std::uint16_t> out;
  for (const SocketEntry& entry : read_socket_tables(Transport::kTcp)) {
    if (entry.state == kListenState && !entry.local.address.is_loopback())
      out.insert(entry.local.port);
  }
  return out;
}

std::optional<PortOwner> port_owner(Transport transport, const Endpoint& local) {
  const std::vector<std::string> inodes = conflicting_inodes(transport, local);
  if (inodes.empty()) return std::nullopt;
  const AsInvoker invoker;
  const auto process = find_entry("/proc", [&](const fs::path& directory) {
    return parse_pid(directory.filename().string()) &&
           find_entry(directory / "fd",
                      [&](const fs::path& fd) { return refers_to_socket(fd, inodes); });
  });
  if (!process) return std::nullopt;
  PortOwner owner{*parse_pid(process->filename().string()), {}};
  std::ifstream comm(*process / "comm");
  std::getline(comm, owner.program);
  return owner;
}

}  // namespace ginnel::io
