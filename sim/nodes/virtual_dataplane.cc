#include "sim/nodes/virtual_dataplane.h"

#include <algorithm>

#include "base/assert.h"
#include "base/timers.h"
#include "node/messaging/message_sender.h"

namespace ginnel::sim {
namespace {

constexpr double kDelayProbability = 0.125;

}  // namespace

class VirtualDataplane::Sink {
 public:
  Sink(VirtualDataplane& dataplane, Instant now) : dataplane_(dataplane), now_(now) {}

  void change_relay(const dataplane::RelayChange& change) { dataplane_.relay_.apply(change); }
  void publish(std::unique_ptr<const dataplane::ForwardingTable> table) {
    // Fails if a component has not called Outputs::forwarding_changed() after a change. Sessions
    // that are ready have yet to be reviewed.
    const node::Node& node = dataplane_.node_;
    if (node.sessions().ready().empty()) GINNEL_ASSERT(*table == node.forwarding_table());
    dataplane_.tables_.publish(std::move(table));
  }
  void retire(std::unique_ptr<wireguard::KeyPair> pair) {
    dataplane_.tables_.retire(std::move(pair));
  }
  bool inject(const dataplane::RxEvent& early) {
    dataplane_.receiver_.handle_unwrapped(now_, *dataplane_.reader_.enter(), early.from,
                                          early.local, early.bytes, dataplane_.output_);
    dataplane_.process_output(now_);
    dataplane_.reader_.leave();
    return true;
  }

 private:
  VirtualDataplane& dataplane_;
  Instant now_;
};

VirtualDataplane::VirtualDataplane(node::Node& node, Rng rng)
    : node_(node),
      control_(node),
      rng_(std::move(rng)),
      reader_(tables_.add_reader()),
      relay_(node::ForwardingControl::relay_capacity(node),
             node::ForwardingControl::relay_rate(node)) {}

// --- Data plane threads

void VirtualDataplane::handle_datagram(Instant now, const Endpoint& from, const Address& local,
                                       Bytes bytes) {
  const dataplane::ReceivedBatch received{.from = from, .local = local, .bytes = bytes};
  for (std::size_t offset = 0; offset < bytes.size();) {
    offset += receiver_.handle(now, *reader_.enter(), received, offset, output_);
    process_output(now);
  }
  reader_.leave();
}

// Packets are processed singly, so none are coalesced and stripping the virtio header suffices.
void VirtualDataplane::process_output(Instant now) {
  const std::size_t writes = output_.tun.finish();
  for (std::size_t i = 0; i < writes; ++i) {
    ByteVector write;
    for (const ConstBytes part : output_.tun.parts(i)) {
      write.insert(write.end(), part.begin(), part.end());
    }
    GINNEL_ASSERT(dataplane::VnetHeader::parse(write).gso_type == dataplane::VnetHeader::kGsoNone);
    tun_.push_back(to_vector(ConstBytes(write).subspan(dataplane::kVnetHeaderBytes)));
  }
  for (const dataplane::SealedMessage& relayed : output_.relayed) {
    send(relayed.to, relayed.source, relayed.bytes, relayed.segment_size);
  }
  for (const dataplane::RxEvent& item : output_.control)
    enqueue_for_control(now, &item, item.bytes);
  output_.clear();
}

void VirtualDataplane::handle_tun_packet(Instant now, ConstBytes packet) {
  ByteVector read(dataplane::kVnetHeaderBytes);
  read.insert(read.end(), packet.begin(), packet.end());
  const dataplane::ForwardingTable& table = *reader_.enter();
  dataplane::PushResult pushed = transmitter_.push(now, table, read, batch_);
  while (pushed.outcome == dataplane::Outcome::kFull) {
    send_sealed();
    pushed = transmitter_.push(now, table, read, batch_);
  }
  reader_.leave();
  send_sealed();
  const bool is_unrouted = pushed.outcome == dataplane::Outcome::kUnrouted;
  if (is_unrouted || pushed.outcome == dataplane::Outcome::kToControl)
    enqueue_for_control(now, nullptr, packet, is_unrouted);
  if (!pushed.icmp_error.empty()) {
    tun_.push_back(to_vector(pushed.icmp_error.subspan(dataplane::kVnetHeaderBytes)));
  }
}

void VirtualDataplane::send_sealed() {
  for (const dataplane::SealedMessage& message : batch_.messages()) {
    send(message.to, message.source, message.bytes, message.segment_size);
  }
  batch_.clear();
}

void VirtualDataplane::send(const Endpoint& to, const Address& source, ConstBytes bytes,
                            std::size_t segment_size) {
  while (!bytes.empty() && datagrams_.size() < kDatagramsMax) {
    const std::size_t size = std::min(segment_size, bytes.size());
    datagrams_.push_back({to, source, to_vector(bytes.first(size))});
    bytes = bytes.subspan(size);
  }
}

void VirtualDataplane::enqueue_for_control(Instant now, const dataplane::RxEvent* message,
                                           ConstBytes bytes, bool is_unrouted) {
  if (control_queue_.size() == kControlQueueMax) return;
  Instant due = now;
  if (rng_.chance(kDelayProbability)) due = due + rng_.between(0ns, kControlDelayMax);
  if (!control_queue_.empty()) due = std::max(due, control_queue_.back().due);
  control_queue_.push_back(
      {due, message ? std::optional(*message) : std::nullopt, to_vector(bytes), is_unrouted});
}

// --- Control thread

// Like the daemon, this passes consecutive reports to the node as one batch.
void VirtualDataplane::deliver_to_control(Instant now) {
  std::vector<ByteVector> buffers;
  std::vector<dataplane::RxEvent> reports;
  const auto deliver_reports = [&] { control_.handle_reports(now, std::exchange(reports, {})); };
  while (!control_queue_.empty() && control_queue_.front().due <= now) {
    ControlItem item = *pop_front(control_queue_);
    if (item.message) {
      item.message->bytes = buffers.emplace_back(std::move(item.bytes));
      reports.push_back(*item.message);
      needs_publish_ |= item.message->kind == dataplane::RxEvent::Kind::kUnknownIndex;
      continue;
    }
    deliver_reports();
    if (item.is_unrouted) {
      node_.handle_unrouted_packet(now, item.bytes);
    } else {
      node_.handle_tun_packet(now, item.bytes);
    }
  }
  deliver_reports();
}

bool VirtualDataplane::handle(node::Event& event) {
  const bool consumed = control_.handle(event);
  needs_publish_ |= consumed;
  return consumed;
}

void VirtualDataplane::publish(Instant now) {
  if (!needs_publish_) return;
  if (!publish_at_) {
    publish_at_ = rng_.chance(kDelayProbability) ? now + rng_.between(0ns, kPublishDelayMax) : now;
  }
  if (*publish_at_ > now) return;
  publish_at_.reset();
  needs_publish_ = false;
  Sink sink(*this, now);
  control_.publish(sink);
  tables_.collect();
  GINNEL_ASSERT(tables_.retired() == 0);
}

dataplane::ForwardingTable VirtualDataplane::table() {
  dataplane::ForwardingTable out = *reader_.enter();
  reader_.leave();
  return out;
}

std::optional<Instant> VirtualDataplane::next_timeout() const {
  return earlier(publish_at_,
                 control_queue_.empty() ? std::nullopt : std::optional(control_queue_.front().due));
}

}  // namespace ginnel::sim
