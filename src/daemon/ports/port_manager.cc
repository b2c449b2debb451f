#include "daemon/ports/port_manager.h"

#include <spdlog/spdlog.h>

#include "base/problems.h"
#include "daemon/ports/port_forwarding.h"

namespace ginnel::daemon {

PortManager::PortManager(tcp_switch::TcpSwitch& tcp_switch, std::filesystem::path socket)
    : tcp_switch_(tcp_switch), socket_(std::move(socket)) {}

PortManager::~PortManager() = default;

void PortManager::update(const config::Config& config, const std::vector<Address>& addresses) {
  problems_.clear();
  release_unused_ports(config);
  tcp_switch::TcpSwitch::Settings settings{.addresses = addresses};
  if (config.proxy.listen) settings.proxy = listen("proxy.listen", *config.proxy.listen);
  tcp_switch_.configure(std::move(settings));
  update_forwarding(config.ports);
}

// The serving threads drop their listeners later, but a new entry may need the same port now.
void PortManager::release_unused_ports(const config::Config& config) {
  std::erase_if(listeners_, [&](const auto& entry) {
    const auto& [local, listener] = entry;
    const bool is_used =
        config.proxy.listen == local ||
        std::ranges::count(config.ports.forward, local, &config::PortForward::local) > 0;
    if (!is_used) listener->shutdown();
    return !is_used;
  });
}

void PortManager::update_forwarding(const config::Config::Ports& ports) {
  if (!forwarding_) {
    if (ports.forward.empty()) return;
    auto loop = io::EventLoop::make();
    if (!loop) return report("ports.forward", loop.error());
    forwarding_ = std::make_unique<PortForwarding>(*std::move(loop), socket_);
  }
  PortForwarding::Forwards forwards;
  for (const config::PortForward& forward : ports.forward) {
    if (auto listener = listen("ports.forward", forward.local))
      forwards[forward] = std::move(listener);
  }
  forwarding_->configure(std::move(forwards));
}

std::shared_ptr<io::TcpListener> PortManager::listen(const std::string& key,
                                                     const Endpoint& local) {
  if (listeners_.contains(local)) return listeners_.at(local);
  auto opened = io::TcpListener::open(local);
  if (!opened) {
    report(key, opened.error());
    return nullptr;
  }
  return listeners_[local] = *std::move(opened);
}

void PortManager::report(const std::string& key, const Error& error) {
  problems_.push_back({error.code, key + ": " + error.text,
                       command_hint(error) + "; then run `ginnel config reload`"});
  spdlog::error("{} [{}]", problems_.back().text, code_name(error.code));
}

}  // namespace ginnel::daemon
