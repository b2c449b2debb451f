// Connects the node core to the dataplane threads. Runs on the loop thread.
#pragma once
#include <functional>
#include <memory>
#include <vector>

#include "node/forwarding_control.h"
#include "runtime/engine/forwarder.h"
#include "runtime/forwarding/forwarding_threads.h"
#include "runtime/forwarding/tun_batch.h"

namespace ginnel::daemon {

class ForwardingPlane final : public runtime::Forwarder {
 public:
  // receive() takes no further batch after this many items, so that timers still run during a
  // flood.
  static constexpr std::size_t kItemsPerRound = 512;

  // The arguments must outlive the plane. If `tun` is null, host traffic is not forwarded.
  // Errors: kInternal.
  static Result<std::unique_ptr<ForwardingPlane>, Error> start(
      node::Node& node, const runtime::EngineSockets& sockets, const io::Tun* tun,
      dataplane::Families families, forwarding::PacketDiverter* diverter);
  ForwardingPlane(const ForwardingPlane&) = delete;

  int fd() const override { return threads_->control_queue().fd(); }
  void receive() override;
  bool handle(node::Event& event) override;
  void publish() override;
  void trim() override { threads_->control_queue().trim(); }
  void write_tun() override;
  // Calls the handler once when the TUN device was deleted.
  void on_device_gone(std::function<void()> handler) { device_gone_ = std::move(handler); }
  dataplane::ForwardingCounters counters() const override;

 private:
  ForwardingPlane(node::Node& node, std::unique_ptr<forwarding::ForwardingThreads> threads)
      : node_(node), control_(node), threads_(std::move(threads)) {}
  void dispatch(Instant now, const forwarding::ControlItem& item);
  void deliver_reports(Instant now);

  node::Node& node_;
  node::ForwardingControl control_;
  std::unique_ptr<forwarding::ForwardingThreads> threads_;
  std::optional<forwarding::TunBatch> to_tun_;  // unset without a TUN device
  std::vector<dataplane::RxEvent> reports_;     // collected from the current batch
  std::function<void()> device_gone_;
};

}  // namespace ginnel::daemon
