#include "daemon/port_manager.h"

#include <spdlog/spdlog.h>

#include "daemon/port_forwarding.h"

namespace ginnel::daemon {

PortManager::PortManager(gateway::Gateway& gateway, std::filesystem::path socket)
    : gateway_(gateway), socket_(std::move(socket)) {}

PortManager::~PortManager() = default;

void PortManager::update(const config::Config& config, const std::vector<Address>& addresses) {
  problems_.clear();
  std::erase_if(listeners_, [](const auto& entry) { return entry.second.expired(); });
  gateway::Gateway::Settings settings{.addresses = addresses, .served = config.ports.serve};
  if (config.proxy.listen) settings.proxy = listen("proxy.listen", *config.proxy.listen);
  gateway_.configure(std::move(settings));
  update_forwarding(config.ports);
}

void PortManager::update_forwarding(const config::Config::Ports& ports) {
  if (!forwarding_) {
    if (ports.serve.empty() && ports.forward.empty()) return;
    auto loop = io::EventLoop::make();
    if (!loop) return report("[ports]", loop.error());
    forwarding_ = std::make_unique<PortForwarding>(*std::move(loop), socket_);
  }
  PortForwarding::Settings settings{.served = ports.serve};
  for (const config::PortForward& forward : ports.forward) {
    if (auto listener = listen("ports.forward", forward.local))
      settings.forwards[forward] = std::move(listener);
  }
  forwarding_->configure(std::move(settings));
}

std::shared_ptr<io::TcpListener> PortManager::listen(const std::string& key,
                                                     const Endpoint& local) {
  if (auto existing = listeners_[local].lock()) return existing;
  auto opened = io::TcpListener::open(local);
  if (!opened) return report(key, opened.error()), nullptr;
  std::shared_ptr<io::TcpListener> out = *std::move(opened);
  listeners_[local] = out;
  return out;
}

void PortManager::report(const std::string& key, const Error& error) {
  problems_.push_back(
      {error.code, key + ": " + error.text, error.hint + "; then run `ginnel config reload`"});
  spdlog::error("{} [{}]", problems_.back().text, code_name(error.code));
}

}  // namespace ginnel::daemon
