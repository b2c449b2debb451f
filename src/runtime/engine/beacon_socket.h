// Carries the beacons of node::LanDiscovery. The socket is open only while there is a LAN.
//
// Runs on the loop thread; the loop, the batch and the node must outlive it.
#pragma once
#include "io/event_loop.h"
#include "io/udp_socket.h"
#include "node/paths/hub_client/lan_discovery.h"
#include "runtime/engine/host_network.h"

namespace ginnel::runtime {

class BeaconSocket {
 public:
  BeaconSocket(io::EventLoop& loop, io::ReceiveBatch& batch, node::LanDiscovery& discovery)
      : loop_(loop), batch_(batch), discovery_(discovery) {}
  BeaconSocket(const BeaconSocket&) = delete;
  ~BeaconSocket() { close(); }

  // `usable` lists the addresses at which the node accepts packets.
  void set_network(const HostNetwork& network, const std::vector<Address>& usable);
  // Broadcasts the pending beacon, if any.
  void flush();

 private:
  void open();
  void close();
  void receive();

  io::EventLoop& loop_;
  io::ReceiveBatch& batch_;
  node::LanDiscovery& discovery_;
  std::vector<io::InterfaceAddress> lans_;  // one address per subnet
  std::unique_ptr<io::UdpSocket> socket_;
};

}  // namespace ginnel::runtime
