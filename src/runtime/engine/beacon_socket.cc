#include "runtime/engine/beacon_socket.h"

#include <algorithm>

#include "io/clock.h"
#include "io/underlay.h"

namespace ginnel::runtime {
namespace {

// Neither needs a group membership, and no router forwards them.
constexpr Address kLimitedBroadcast = Address::v4(255, 255, 255, 255);
constexpr Address kAllNodes{{0xff, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1}};

}  // namespace

void BeaconSocket::set_network(const HostNetwork& network, const std::vector<Address>& usable) {
  lans_.clear();
  std::set<std::pair<io::InterfaceIndex, Prefix>> subnets;
  for (const io::InterfaceAddress& entry : network.addresses) {
    const auto link = std::ranges::find(network.interfaces, entry.index, &io::Interface::index);
    if (link == network.interfaces.end() || !link->broadcast || !link->up) continue;
    const Prefix subnet = Prefix::make(entry.address, entry.length);
    if (subnet.is_host() || std::ranges::count(usable, entry.address) == 0) continue;
    if (subnets.emplace(entry.index, subnet).second) lans_.push_back(entry);
  }
  if (lans_.empty() || !discovery_.is_enabled()) return close();
  if (!socket_) open();
}

// If another program has the port, this node can still send beacons and be dialed.
void BeaconSocket::open() {
  io::UdpOptions options{.bind = {{}, wire::kBeaconPort},
                         .buffer_bytes = 256 << 10,
                         .gro = false,
                         .fragment = true,
                         .broadcast = true};
  auto socket = io::UdpSocket::open(options);
  options.bind.port = 0;
  if (!socket) socket = io::UdpSocket::open(options);
  if (!socket || !loop_.watch((*socket)->fd(), {.read = true}, [this](io::Ready) { receive(); }))
    return;
  socket_ = *std::move(socket);
  io::mark_as_underlay(socket_->fd());
}

void BeaconSocket::close() {
  if (socket_) loop_.unwatch(socket_->fd());
  socket_.reset();
}

void BeaconSocket::receive() {
  for (const io::Received& received : socket_->receive(batch_))
    discovery_.handle_datagram(io::now(), received.from.address, received.bytes);
}

void BeaconSocket::flush() {
  const auto beacon = discovery_.poll_beacon();
  if (!beacon || !socket_) return;
  io::SendBatch batch(lans_.size());
  for (const io::InterfaceAddress& lan : lans_) {
    batch.add({.to = {lan.address.is_v4() ? kLimitedBroadcast : kAllNodes, wire::kBeaconPort},
               .source = lan.address,
               .bytes = *beacon,
               .interface = lan.index});
  }
  socket_->send(batch);
}

}  // namespace ginnel::runtime
