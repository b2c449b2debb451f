#include "runtime/forwarding/forwarding_threads.h"

#include <pthread.h>

#include "io/signals_blocked.h"

namespace ginnel::forwarding {
namespace {

static_assert(2 * wireguard::kQueuesMax <= Tables::kReadersMax);

void start_worker(auto& worker, const std::string& name) {
  worker.thread = io::thread_without_signals([&worker] { worker.loop->run(); });
  ::pthread_setname_np(worker.thread.native_handle(), name.c_str());
}

void join_worker(auto& worker) {
  worker.wakeup.notify();
  if (worker.thread.joinable()) worker.thread.join();
}

void add_drops(const auto& loop, ForwardingCounters& out) {
  for (std::size_t i = 0; i < out.drops.size(); ++i)
    out.drops[i] += loop.drops()[static_cast<dataplane::Drop>(i)];
  out.send_drops += loop.send_drops();
}

}  // namespace

Result<std::unique_ptr<ForwardingThreads>, Error> ForwardingThreads::start(
    io::UdpSocket& socket, const io::Tun* tun, const ForwardingOptions& options) {
  GINNEL_ASSERT(socket.queues() <= wireguard::kQueuesMax);
  auto wakeup = io::Wakeup::make();
  if (!wakeup) return Fail(wakeup.error());
  std::unique_ptr<ForwardingThreads> out(new ForwardingThreads(options, *std::move(wakeup)));
  for (std::size_t i = 0; i < socket.queues(); ++i) {
    const auto added =
        out->add_receiver(socket.queue(i), tun ? &tun->queue(i % tun->queues()) : nullptr);
    if (!added) return Fail(added.error());
  }
  for (std::size_t i = 0; tun != nullptr && i < tun->queues(); ++i) {
    const auto added = out->add_transmitter(socket.queue(i % socket.queues()), tun->queue(i));
    if (!added) return Fail(added.error());
  }
  return out;
}

ForwardingThreads::ForwardingThreads(const ForwardingOptions& options, io::Wakeup control_wakeup)
    : options_(options),
      to_control_(std::move(control_wakeup)),
      relay_(options.relay_capacity, options.relay_rate) {}

Result<void, Error> ForwardingThreads::add_receiver(io::UdpSocket& socket, const io::Tun* tun) {
  auto wakeup = io::Wakeup::make();
  if (!wakeup) return Fail(wakeup.error());
  const std::size_t queue = receivers_.size();
  auto& worker = receivers_.emplace_back(Worker<ReceiveLoop>{*std::move(wakeup)});
  worker.loop = std::make_unique<ReceiveLoop>(ReceiveLoop::Dependencies{
      socket, options_.tcp, options_.punched, tun, tables_.add_reader(), to_control_.add_producer(),
      worker.wakeup, stop_, queue, relay_, options_.families, options_.diverter});
  start_worker(worker, "ginnel-rx" + std::to_string(queue));
  return {};
}

Result<void, Error> ForwardingThreads::add_transmitter(io::UdpSocket& socket, const io::Tun& tun) {
  auto wakeup = io::Wakeup::make();
  if (!wakeup) return Fail(wakeup.error());
  const std::size_t queue = transmitters_.size();
  auto& worker = transmitters_.emplace_back(Worker<TransmitLoop>{*std::move(wakeup)});
  worker.loop = std::make_unique<TransmitLoop>(TransmitLoop::Dependencies{
      socket, options_.tcp, options_.punched, tun, tables_.add_reader(), to_control_.add_producer(),
      worker.wakeup, stop_, queue, options_.diverter});
  start_worker(worker, "ginnel-tx" + std::to_string(queue));
  return {};
}

ForwardingThreads::~ForwardingThreads() { stop(); }

void ForwardingThreads::stop() {
  stop_.store(true);
  for (auto& worker : receivers_) join_worker(worker);
  for (auto& worker : transmitters_) join_worker(worker);
}

void ForwardingThreads::publish(std::unique_ptr<const dataplane::ForwardingTable> table) {
  tables_.publish(std::move(table));
  tables_.collect();
}

void ForwardingThreads::retire(std::unique_ptr<wireguard::KeyPair> pair) {
  tables_.retire(std::move(pair));
}

std::size_t ForwardingThreads::collect() {
  tables_.collect();
  return tables_.retired();
}

bool ForwardingThreads::inject(const dataplane::RxEvent& packet) {
  const bool queued = receivers_.front().loop->inject(packet);
  receivers_.front().wakeup.notify();
  return queued;
}

ForwardingCounters ForwardingThreads::counters() const {
  ForwardingCounters out;
  for (const auto& worker : receivers_) {
    add_drops(*worker.loop, out);
    out.tun_write_drops += worker.loop->tun_write_drops();
  }
  for (const auto& worker : transmitters_) add_drops(*worker.loop, out);
  out.items_dropped = to_control_.dropped();
  out.relayed_bytes = relay_.forwarded_bytes();
  return out;
}

}  // namespace ginnel::forwarding
