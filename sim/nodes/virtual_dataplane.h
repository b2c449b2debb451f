// A node's data plane in virtual time. Uses the daemon's Transmitter, Receiver and tables, one
// packet at a time.
//
//   VirtualDataplane dataplane(node, rng);
//   dataplane.handle_datagram(now, from, local, bytes);   // from the main socket
//   dataplane.handle_tun_packet(now, packet);
//   dataplane.deliver_to_control(now);
//   dataplane.handle(event);                              // returns true if consumed
//   dataplane.publish(now);                               // after each drain of the node
//   while (auto datagram = dataplane.poll_datagram()) …
//   while (auto packet = dataplane.poll_tun()) …
//
// Control messages and table updates are randomly delayed to model the daemon's thread scheduling.
#pragma once
#include <deque>

#include "dataplane/rcu_publisher.h"
#include "dataplane/transmitter.h"
#include "node/forwarding_control.h"

namespace ginnel::sim {

class VirtualDataplane {
 public:
  // Queue limits. Overflow is dropped, as in the daemon's rings and socket.
  static constexpr std::size_t kControlQueueMax = 1024;
  static constexpr std::size_t kDatagramsMax = 4096;
  // One control message in eight is delayed by up to this much, preserving order.
  static constexpr Nanoseconds kControlDelayMax = 5ms;
  // One table update in eight is delayed by up to this much.
  static constexpr Nanoseconds kPublishDelayMax = 3ms;

  struct Datagram {
    Endpoint to;
    Address source;  // unspecified: the kernel chooses
    ByteVector bytes;
  };

  // `node` must outlive this object.
  VirtualDataplane(node::Node& node, Rng rng);

  void handle_datagram(Instant now, const Endpoint& from, const Address& local, Bytes bytes);
  void handle_tun_packet(Instant now, ConstBytes packet);

  void deliver_to_control(Instant now);
  bool handle(node::Event& event);
  void publish(Instant now);
  // When deliver_to_control() or publish() next has work.
  std::optional<Instant> next_timeout() const;

  // The published table. Its key pairs may be freed by the next publish().
  dataplane::ForwardingTable table();

  std::optional<Datagram> poll_datagram() { return pop_front(datagrams_); }
  std::optional<ByteVector> poll_tun() { return pop_front(tun_); }

 private:
  class Sink;  // receives table updates
  struct ControlItem {
    Instant due;
    std::optional<dataplane::RxEvent> message;  // nullopt for a TUN packet
    ByteVector bytes;
    bool is_unrouted = false;
  };
  template <class T>
  static std::optional<T> pop_front(std::deque<T>& queue) {
    if (queue.empty()) return std::nullopt;
    std::optional<T> out(std::move(queue.front()));
    queue.pop_front();
    return out;
  }

  void process_output(Instant now);
  void enqueue_for_control(Instant now, const dataplane::RxEvent* message, ConstBytes bytes,
                           bool is_unrouted = false);
  void send(const Endpoint& to, const Address& source, ConstBytes bytes, std::size_t segment_size);
  void send_sealed();

  node::Node& node_;
  node::ForwardingControl control_;
  Rng rng_;
  dataplane::RcuPublisher<dataplane::ForwardingTable> tables_;
  dataplane::RcuPublisher<dataplane::ForwardingTable>::Reader& reader_;
  dataplane::SharedRelay relay_;
  dataplane::Receiver receiver_{&relay_};
  dataplane::ReceiveOutput output_{{}};
  dataplane::Transmitter transmitter_;
  dataplane::SealedBatch batch_;
  std::deque<ControlItem> control_queue_;  // ordered by due time
  bool needs_publish_ = true;
  std::optional<Instant> publish_at_;
  std::deque<Datagram> datagrams_;
  std::deque<ByteVector> tun_;
};

}  // namespace ginnel::sim
