#include "tools/demo/environment.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "io/sockets/socket_address.h"
#include "io/system_error.h"

namespace ginnel::demo {
namespace {

constexpr std::chrono::seconds kSetupTimeout{10};

// Returns why namespaces cannot be used, or an empty string if they can.
std::string find_loopback_reason(const EnvironmentOptions& options) {
  if (options.loopback) return "--loopback was specified";
  if (!options.root) return "network namespaces and TUN require root";
  if (!io::Fd(::open("/dev/net/tun", O_RDWR | O_CLOEXEC))) return "cannot open /dev/net/tun";
  return "";
}

// Private /etc files make each daemon publish names in /etc/hosts. The host's DNS servers are
// unreachable from the namespace, and its systemd-resolved would mistake the TUN device for a host
// interface.
struct EtcFile {
  const char* name;
  const char* text;
};
constexpr std::array kEtc = {EtcFile{"hosts", "127.0.0.1 localhost\n::1 localhost\n"},
                             EtcFile{"resolv.conf", "nameserver 127.0.0.1\n"},
                             EtcFile{"nsswitch.conf", "hosts: files\n"}};

Result<void, Error> attach_to_lab(Environment& env, NatLab lab) {
  for (DemoNode* node : {&env.hub, &env.alice, &env.bob}) {
    auto created = make_node(env.directory, node->name, lab.netns(node->name));
    if (!created) return Fail(created.error());
    *node = *std::move(created);
  }
  env.hub_endpoint = std::string(kHubAddress) + ":7700";
  env.lab.emplace(std::move(lab));
  return {};
}

}  // namespace

Result<DemoNode, Error> make_node(const TempDir& directory, const std::string& name,
                                  const std::string& netns) {
  DemoNode node{name, netns, directory.path() + "/" + name + ".etc"};
  std::error_code ignored;  // a failure surfaces in the writes below
  std::filesystem::create_directory(node.etc, ignored);
  for (const EtcFile& file : kEtc) {
    const std::string path = node.etc + "/" + file.name;
    std::ofstream out(path);
    out << file.text;
    out.close();
    if (!out) return Fail(io::system_error(errno, Errc::kFile, path));
  }
  return node;
}

Result<std::uint16_t, Error> free_udp_port() {
  const io::Fd socket(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  io::SocketAddress address;
  const Endpoint any{Address::v4(0), 0};
  socklen_t length = io::to_socket_address(any, AF_INET, address);
  if (!socket || ::bind(socket.get(), &address.any, length) != 0 ||
      ::getsockname(socket.get(), &address.any, &length) != 0)
    return Fail(io::system_error(errno, Errc::kInternal, "demo: find a free UDP port"));
  return io::to_endpoint(address).port;
}

Result<TempDir, Error> TempDir::make() {
  const char* base = std::getenv("TMPDIR");
  const bool usable = base != nullptr && *base == '/';
  std::string path = std::string(usable ? base : "/tmp") + "/ginnel-demo-XXXXXX";
  if (::mkdtemp(path.data()) == nullptr)
    return Fail(io::system_error(errno, Errc::kFile, "demo: " + path));
  return TempDir(std::move(path));
}

TempDir::~TempDir() {
  if (path_.empty()) return;
  std::error_code ignored;
  std::filesystem::remove_all(path_, ignored);
}

Result<Environment, Error> set_up_environment(const EnvironmentOptions& options) {
  auto directory = TempDir::make();
  if (!directory) return Fail(directory.error());
  Environment env{
      *std::move(directory), std::nullopt,   find_loopback_reason(options), "", {"hub", "", ""},
      {"alice", "", ""},     {"bob", "", ""}};
  if (env.loopback_reason.empty()) {
    auto lab =
        NatLab::build({std::chrono::steady_clock::now() + kSetupTimeout, options.interrupt_fd});
    if (!lab && lab.error().code == Errc::kCancelled) return Fail(lab.error());
    if (!lab)
      env.loopback_reason = lab.error().text;
    else if (auto created = attach_to_lab(env, *std::move(lab)); !created)
      return Fail(created.error());
  }
  if (env.lab) return env;
  const auto port = free_udp_port();
  if (!port) return Fail(port.error());
  env.hub_endpoint = "127.0.0.1:" + std::to_string(*port);
  return env;
}

}  // namespace ginnel::demo
