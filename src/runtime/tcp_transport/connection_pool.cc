#include "runtime/tcp_transport/connection_pool.h"

#include <utility>

namespace ginnel::tcp_transport {
namespace {

constexpr std::size_t kMain = 0, kExpress = 1;
constexpr std::size_t kBusyBytes = 128 << 10;
// Hysteresis for moving small datagrams between connections, since each switch may reorder them.
constexpr Nanoseconds kCongestionHoldTime = 1s;

}  // namespace

Result<std::unique_ptr<TcpConnectionPool>, Error> TcpConnectionPool::make() {
  auto poller = io::Poller::make();
  if (!poller) return Fail(poller.error());
  auto wakeup = io::Wakeup::make();
  if (!wakeup) return Fail(wakeup.error());
  return std::unique_ptr<TcpConnectionPool>(
      new TcpConnectionPool(*std::move(poller), *std::move(wakeup)));
}

std::shared_ptr<TcpConnectionPool::Group> TcpConnectionPool::find(const Endpoint& to) {
  const std::lock_guard lock(mutex_);
  const auto result = by_endpoint_.find(to);
  return result == by_endpoint_.end() ? nullptr : result->second;
}

std::shared_ptr<TcpConnectionPool::Group> TcpConnectionPool::find(std::uint64_t number) {
  const std::lock_guard lock(mutex_);
  const auto result = by_number_.find(number);
  return result == by_number_.end() ? nullptr : result->second;
}

// --- Sending

void TcpConnectionPool::send(Instant now, std::span<const io::Outgoing> messages) {
  for (std::size_t i = 0; i < messages.size();) {
    const auto group = find(messages[i].to);
    if (!group) {
      ++i;
      continue;
    }
    const std::lock_guard lock(group->mutex);
    while (i < messages.size() && messages[i].to == group->to) push(now, *group, messages[i++]);
    for (const std::size_t index : {kExpress, kMain}) {
      Slot& slot = group->connections[index];
      if (slot && !slot->awaits_writable) slot->connection.write(now);
      update_state(now, *group, index);
    }
  }
}

void TcpConnectionPool::push(Instant now, Group& group, const io::Outgoing& message) {
  const std::size_t size = message.bytes.size();
  const std::size_t segment = message.segment_size == 0 ? size : message.segment_size;
  const bool use_express = segment <= tcp_fallback::kSmallBytes && now < group.congested_until &&
                           group.connections[kExpress];
  Slot& slot = group.connections[use_express ? kExpress : kMain];
  if (!slot || size == 0 || size > tcp_fallback::kRecordBytesMax) return count_drop();
  const std::size_t limit = queued_ > kQueuedMax ? kPressureQueueBytes : kQueueBytes;
  slot->connection.queue().push(now, message.bytes, segment, limit);
  count_bulk_bytes(group, size);
}

// --- Receiving

std::span<const io::Received> TcpConnectionPool::receive(Instant now) {
  if (is_empty_) return {};
  constexpr std::size_t kBufferBytes = Connection::kReadBytes;
  if (!memory_) memory_ = std::make_unique_for_overwrite<std::byte[]>(kReadyMax * kBufferBytes);
  received_.clear();
  std::array<io::Poller::Event, kReadyMax> events;
  const std::size_t count = poller_->wait(events, 0ns).size();
  for (std::size_t i = 0; i < count; ++i) {
    const auto [tag, ready] = events[i];
    const auto group = find(tag / 2);
    const std::size_t index = tag % 2;
    if (!group) continue;
    const std::lock_guard lock(group->mutex);
    if (!group->connections[index]) continue;
    Connection& connection = group->connections[index]->connection;
    if (ready.write && connection.is_full()) connection.write(now);
    if (ready.read) read(now, *group, connection, {&memory_[i * kBufferBytes], kBufferBytes});
    update_state(now, *group, index);
  }
  return received_;
}

void TcpConnectionPool::read(Instant now, Group& group, Connection& connection, Bytes buffer) {
  Bytes records = connection.read(buffer);
  if (now >= group.rate_window_end) {
    group.rate_window_end = now + 1s;
    group.datagrams = 0;
  }
  while (const auto record = tcp_fallback::take_record(records)) {
    const std::size_t datagrams = (record->bytes.size() - 1) / record->segment_size + 1;
    group.datagrams += datagrams;
    if (!group.is_authenticated && group.datagrams > kUnauthenticatedDatagramsMax) {
      drops_ += datagrams;
      continue;
    }
    received_.push_back({group.to, {}, record->bytes, record->segment_size});
    count_bulk_bytes(group, record->bytes.size());
  }
}

// --- Connection lifecycle

void TcpConnectionPool::update_state(Instant now, Group& group, std::size_t index) {
  Slot& slot = group.connections[index];
  if (!slot) return;
  drops_ += slot->connection.queue().take_drops();
  if (slot->connection.is_broken()) return close(group, index);
  const std::size_t queued = slot->connection.queue().bytes();
  queued_ += queued - std::exchange(slot->accounted_bytes, queued);
  const bool is_full = slot->connection.is_full();
  if (is_full && index == kMain) group.congested_until = now + kCongestionHoldTime;
  if (std::exchange(slot->awaits_writable, is_full) != is_full)
    poller_->modify(slot->connection.tcp().fd(), {.read = true, .write = is_full},
                    group.tag(index));
}

// A group survives the loss of its express connection and gets a new one when it is busy again.
void TcpConnectionPool::close(Group& group, std::size_t index) {
  if (!group.connections[index]) return;
  poller_->remove(group.connections[index]->connection.tcp().fd());
  queued_ -= group.connections[index]->accounted_bytes;
  group.connections[index].reset();
  group.bulk_bytes = 0;
  if (index == kMain) emit(group, Event::kBroken);
}

void TcpConnectionPool::add(const Endpoint& to, tcp_fallback::ConnectionRole kind,
                            MaybeTlsStream stream) {
  const auto index = static_cast<std::size_t>(kind);
  if (index == kMain) {
    remove(to);
    const std::lock_guard lock(mutex_);
    const auto created = std::make_shared<Group>();
    created->to = to;
    created->number = ++last_number_;
    by_endpoint_[to] = by_number_[created->number] = created;
    is_empty_ = false;
  }
  const auto group = find(to);
  if (!group) return;
  const std::lock_guard lock(group->mutex);
  close(*group, index);
  const int fd = stream.fd();
  group->connections[index] = PooledConnection{Connection(std::move(stream))};
  if (!poller_->add(fd, {.read = true}, group->tag(index))) close(*group, index);
}

void TcpConnectionPool::mark_authenticated(const Endpoint& to) {
  const auto group = find(to);
  if (!group) return;
  const std::lock_guard lock(group->mutex);
  group->is_authenticated = true;
}

void TcpConnectionPool::remove(const Endpoint& to) {
  const auto group = find(to);
  if (!group) return;
  const std::lock_guard lock(group->mutex);
  for (const std::size_t index : {kExpress, kMain}) close(*group, index);
  const std::lock_guard tables(mutex_);
  by_endpoint_.erase(to);
  by_number_.erase(group->number);
  is_empty_ = by_endpoint_.empty();
  events_.erase(events_.lower_bound({to, Event::kBusy}), events_.upper_bound({to, Event::kBroken}));
}

// --- Events

void TcpConnectionPool::count_bulk_bytes(Group& group, std::size_t bytes) {
  if (group.bulk_bytes >= kBusyBytes || bytes <= tcp_fallback::kSmallBytes) return;
  group.bulk_bytes += bytes;
  if (group.bulk_bytes >= kBusyBytes && !group.connections[kExpress]) emit(group, Event::kBusy);
}

void TcpConnectionPool::emit(const Group& group, Event event) {
  const std::lock_guard lock(mutex_);
  if (events_.emplace(group.to, event).second) wakeup_.notify();
}

std::set<std::pair<Endpoint, TcpConnectionPool::Event>> TcpConnectionPool::take_events() {
  const std::lock_guard lock(mutex_);
  wakeup_.acknowledge();
  return std::exchange(events_, {});
}

}  // namespace ginnel::tcp_transport
