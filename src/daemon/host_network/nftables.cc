#include "daemon/host_network/nftables.h"

#include <fcntl.h>
#include <netinet/in.h>
#include <spawn.h>
#include <sys/wait.h>
// These need netinet/in.h before them.
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>

#include <array>
#include <cerrno>
#include <sstream>

#include "io/fd.h"
#include "io/netlink_message.h"

namespace ginnel::runtime {
namespace {

std::optional<pid_t> start_nft(const std::string& commands, const io::Fd& output) {
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_adddup2(&actions, output.get(), STDOUT_FILENO);
  posix_spawn_file_actions_adddup2(&actions, output.get(), STDERR_FILENO);
  const char* words[] = {"nft", "--terse", commands.c_str(), nullptr};
  char* no_environment[] = {nullptr};
  pid_t child = 0;
  const auto starts = [&](const char* program) {
    return posix_spawn(&child, program, &actions, nullptr, const_cast<char**>(words),
                       no_environment) == 0;
  };
  const bool runs = starts("/usr/sbin/nft") || starts("/sbin/nft");
  posix_spawn_file_actions_destroy(&actions);
  return runs ? std::optional(child) : std::nullopt;
}

std::string read_to_end(const io::Fd& input) {
  std::string out;
  std::array<char, 4096> buffer;
  for (;;) {
    const ssize_t got = ::read(input.get(), buffer.data(), buffer.size());
    if (got < 0 && errno == EINTR) continue;
    if (got <= 0) return out;
    out.append(buffer.data(), static_cast<std::size_t>(got));
  }
}

}  // namespace

Result<std::string, Error> run_nft(const std::string& commands) {
  int ends[2] = {-1, -1};
  const bool has_pipe = ::pipe2(ends, O_CLOEXEC) == 0;
  const io::Fd input(ends[0]);
  const auto child = has_pipe ? start_nft(commands, io::Fd(ends[1])) : std::nullopt;
  if (!child) return Fail(Error{Errc::kPermission, "cannot run nft", "apt install nftables"});
  const std::string output = read_to_end(input);
  int status = 0;
  while (::waitpid(*child, &status, 0) < 0 && errno == EINTR) continue;
  if (status == 0) return output;
  return Fail(Error{Errc::kPermission, "nft says: " + output.substr(0, output.find('\n')),
                    "a router needs root, and a kernel with nftables and NAT"});
}

std::string table_removal(const std::string& table) {
  return "add table inet " + table + "\ndelete table inet " + table + "\n";
}

bool lacks_table(const std::string& table) {
  const io::Fd socket(::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_NETFILTER));
  io::NetlinkRequest request(NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_GETTABLE, 0,
                             nfgenmsg{NFPROTO_INET, NFNETLINK_V0, 0});
  request.attribute(NFTA_TABLE_NAME, std::as_bytes(std::span(table.c_str(), table.size() + 1)));
  const ConstBytes bytes = request.finish(1);
  struct {
    nlmsghdr header;
    nlmsgerr error;
  } answer{};
  return ::send(socket.get(), bytes.data(), bytes.size(), 0) > 0 &&
         ::recv(socket.get(), &answer, sizeof answer, MSG_DONTWAIT) > 0 &&
         answer.header.nlmsg_type == NLMSG_ERROR && answer.error.error == -ENOENT;
}

std::string table_that_blocks(const std::string& device) {
  constexpr std::string_view kTable = "table ";
  std::istringstream lines(run_nft("list ruleset").value_or(""));
  std::string table;
  bool drops = false, knows_device = false;
  for (std::string line; std::getline(lines, line);) {
    if (line.starts_with(kTable)) {
      table = line.substr(kTable.size(), line.find(" {") - kTable.size());
      drops = knows_device = false;
    }
    drops |= line.find("hook forward") != line.npos && line.ends_with("policy drop;");
    knows_device |= line.find(device) != line.npos;
    if (line == "}" && drops && !knows_device) return table;
  }
  return "";
}

}  // namespace ginnel::runtime
