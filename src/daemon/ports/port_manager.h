// Applies ports.forward and [proxy]: binds their listening sockets, and passes them to the threads
// that serve them. Event loop thread only.
#pragma once
#include <filesystem>
#include <map>

#include "config/config.h"
#include "daemon/tcp_switch/tcp_switch.h"

namespace ginnel::daemon {

class PortForwarding;

class PortManager {
 public:
  // `socket` is the daemon's control socket, which must be closed before this object is destroyed.
  PortManager(tcp_switch::TcpSwitch& tcp_switch, std::filesystem::path socket);
  ~PortManager();

  // Call when the configuration or the node's addresses change.
  void update(const config::Config& config, const std::vector<Address>& addresses);
  // The entries that are not in effect. The next update() retries them.
  const std::vector<Error>& problems() const { return problems_; }

 private:
  void release_unused_ports(const config::Config& config);
  std::shared_ptr<io::TcpListener> listen(const std::string& key, const Endpoint& local);
  void update_forwarding(const config::Config::Ports& ports);
  void report(const std::string& key, const Error& error);

  tcp_switch::TcpSwitch& tcp_switch_;
  const std::filesystem::path socket_;
  // Shared with the serving threads.
  std::map<Endpoint, std::shared_ptr<io::TcpListener>> listeners_;
  std::unique_ptr<PortForwarding> forwarding_;  // null until ports.forward has an entry
  std::vector<Error> problems_;
};

}  // namespace ginnel::daemon
