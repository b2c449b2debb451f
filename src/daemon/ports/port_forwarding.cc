#include "daemon/ports/port_forwarding.h"

#include <spdlog/spdlog.h>

#include "api/daemon_client/daemon_client.h"
#include "io/clock.h"
#include "io/signals_blocked.h"

namespace ginnel::daemon {

int PortForwarding::LogBuffer::sync() {
  constexpr std::string_view kPrefix = "ginnel: ";
  std::string line = str().substr(0, str().find('\n'));
  if (line.starts_with(kPrefix)) line.erase(0, kPrefix.size());
  spdlog::warn("{}", line);
  str("");
  return 0;
}

PortForwarding::PortForwarding(std::unique_ptr<io::EventLoop> loop, std::filesystem::path socket)
    : socket_(std::move(socket)), loop_(std::move(loop)) {
  thread_ = io::thread_without_signals([this] { loop_->run(); });
}

PortForwarding::~PortForwarding() {
  loop_->stop();
  thread_.join();
}

void PortForwarding::configure(Forwards forwards) {
  loop_->post_unbounded([this, latest = std::move(forwards)] {
    for (auto& [forward, forwarder] : forwarders_) forwarder.stop_listening();
    forwards_ = latest;
    apply();
  });
}

void PortForwarding::apply() {
  constexpr Nanoseconds kAttachRetryDelay = 5s;
  loop_->set(retry_, std::nullopt);
  if (!node_) {
    auto client = api::DaemonClient::attach(socket_, Loop::kManaged, /*linger=*/0s);
    if (!client) {
      spdlog::error("cannot start ports.forward: {} [{}]", client.error().text,
                    code_name(client.error().code));
      return loop_->set(retry_, io::now() + kAttachRetryDelay);
    }
    client_ = &(*client)->client();
    node_ = Node(*std::move(client));
  }
  for (const auto& [forward, listener] : forwards_) {
    const auto options = apps::forward_options(*node_, log_, {forward.peer, forward.port});
    forwarders_.try_emplace(forward, *loop_, *client_, options).first->second.listen(listener);
  }
}

}  // namespace ginnel::daemon
