#include "runtime/carrier/bundles.h"

#include <sys/epoll.h>

#include <utility>

#include "io/system_error.h"

namespace ginnel::carrier {
namespace {

constexpr std::size_t kMain = 0, kExpress = 1;
constexpr std::size_t kBusyBytes = 128 << 10;
// Small datagrams do not change their lane more often, since each change may reorder them.
constexpr Nanoseconds kCrowdedFor = 1s;

}  // namespace

Result<std::unique_ptr<Bundles>, Error> Bundles::make() {
  io::Fd epoll(::epoll_create1(EPOLL_CLOEXEC));
  if (!epoll) return Fail(io::system_error(errno, Errc::kInternal, "watch TCP connections"));
  auto wakeup = io::Wakeup::make();
  if (!wakeup) return Fail(wakeup.error());
  return std::unique_ptr<Bundles>(new Bundles(std::move(epoll), *std::move(wakeup)));
}

std::shared_ptr<Bundles::Bundle> Bundles::find(const Endpoint& to) {
  const std::lock_guard lock(mutex_);
  const auto found = by_endpoint_.find(to);
  return found == by_endpoint_.end() ? nullptr : found->second;
}

std::shared_ptr<Bundles::Bundle> Bundles::find(std::uint64_t number) {
  const std::lock_guard lock(mutex_);
  const auto found = by_number_.find(number);
  return found == by_number_.end() ? nullptr : found->second;
}

// --- out

void Bundles::send(Instant now, std::span<const io::Outgoing> messages) {
  for (std::size_t i = 0; i < messages.size();) {
    const auto bundle = find(messages[i].to);
    if (!bundle) {
      ++i;
      continue;
    }
    const std::lock_guard lock(bundle->mutex);
    while (i < messages.size() && messages[i].to == bundle->to) push(now, *bundle, messages[i++]);
    for (const std::size_t lane : {kExpress, kMain}) {
      Slot& slot = bundle->lanes[lane];
      if (slot && !slot->is_watched_for_room) slot->connection.write(now);
      settle(now, *bundle, lane);
    }
  }
}

void Bundles::push(Instant now, Bundle& bundle, const io::Outgoing& message) {
  const std::size_t size = message.bytes.size();
  const std::size_t segment = message.segment_size == 0 ? size : message.segment_size;
  const bool overtakes =
      segment <= transport::kSmallBytes && now < bundle.crowded_until && bundle.lanes[kExpress];
  Slot& slot = bundle.lanes[overtakes ? kExpress : kMain];
  if (!slot || size == 0 || size > transport::kRecordBytesMax) return;
  const std::size_t room = queued_ > kQueuedMax ? kScarceQueueBytes : kQueueBytes;
  slot->connection.queue().push(now, message.bytes, segment, room);
  count(bundle, size);
}

void Bundles::fill(Instant now, const Endpoint& to, std::size_t bytes, Instant until) {
  const auto bundle = find(to);
  if (!bundle) return;
  const std::lock_guard lock(bundle->mutex);
  if (!bundle->lanes[kMain]) return;
  bundle->lanes[kMain]->connection.fill(bytes, until);
  bundle->lanes[kMain]->connection.write(now);
  settle(now, *bundle, kMain);
}

// --- in

std::span<const io::Received> Bundles::receive(Instant now) {
  if (is_empty_) return {};
  constexpr std::size_t kRoom = Connection::kReadBytes;
  if (!memory_) memory_ = std::make_unique_for_overwrite<std::byte[]>(kReadyMax * kRoom);
  received_.clear();
  std::array<epoll_event, kReadyMax> ready;
  const int found = ::epoll_wait(epoll_.get(), ready.data(), kReadyMax, 0);
  for (std::size_t i = 0; std::cmp_less(i, found); ++i) {
    const auto bundle = find(ready[i].data.u64 / 2);
    const std::size_t lane = ready[i].data.u64 % 2;
    if (!bundle) continue;
    const std::lock_guard lock(bundle->mutex);
    if (!bundle->lanes[lane]) continue;
    Connection& connection = bundle->lanes[lane]->connection;
    if (ready[i].events & EPOLLOUT) connection.write(now);
    if (ready[i].events != EPOLLOUT) read(now, *bundle, connection, {&memory_[i * kRoom], kRoom});
    settle(now, *bundle, lane);
  }
  return received_;
}

void Bundles::read(Instant now, Bundle& bundle, Connection& connection, Bytes room) {
  Bytes records = connection.read(room);
  bool is_filled = false;
  if (now >= bundle.second_ends) {
    bundle.second_ends = now + 1s;
    bundle.datagrams = 0;
  }
  while (const auto record = transport::take_record(records)) {
    is_filled = is_filled || record->ends_filler();
    if (record->is_filler()) continue;
    bundle.datagrams += (record->bytes.size() - 1) / record->segment_size + 1;
    if (!bundle.is_trusted && bundle.datagrams > kStrangerDatagramsMax) continue;
    received_.push_back({bundle.to, {}, record->bytes, record->segment_size});
    count(bundle, record->bytes.size());
  }
  if (is_filled) tell(bundle, News::kFilled);
}

// --- connections come and go

void Bundles::settle(Instant now, Bundle& bundle, std::size_t lane) {
  Slot& slot = bundle.lanes[lane];
  if (!slot) return;
  if (slot->connection.is_broken()) return close(bundle, lane);
  const std::size_t queued = slot->connection.queue().bytes();
  queued_ += queued - std::exchange(slot->counted, queued);
  const bool is_full = slot->connection.is_full();
  if (is_full && lane == kMain) bundle.crowded_until = now + kCrowdedFor;
  if (std::exchange(slot->is_watched_for_room, is_full) != is_full)
    watch(EPOLL_CTL_MOD, bundle, lane);
}

bool Bundles::watch(int operation, Bundle& bundle, std::size_t lane) {
  Member& member = *bundle.lanes[lane];
  epoll_event event{.events = EPOLLIN, .data = {.u64 = 2 * bundle.number + lane}};
  if (member.is_watched_for_room) event.events |= EPOLLOUT;
  return ::epoll_ctl(epoll_.get(), operation, member.connection.tcp().fd(), &event) == 0;
}

// Without its express lane a bundle goes on, and gets a new one when it is busy again.
void Bundles::close(Bundle& bundle, std::size_t lane) {
  if (!bundle.lanes[lane]) return;
  watch(EPOLL_CTL_DEL, bundle, lane);
  queued_ -= bundle.lanes[lane]->counted;
  bundle.lanes[lane].reset();
  bundle.carried = 0;
  if (lane == kMain) tell(bundle, News::kBroken);
}

void Bundles::add(const Endpoint& to, transport::Lane which, Stream stream) {
  const auto lane = static_cast<std::size_t>(which);
  if (lane == kMain) {
    remove(to);
    const std::lock_guard lock(mutex_);
    const auto made = std::make_shared<Bundle>();
    made->to = to;
    made->number = ++last_number_;
    by_endpoint_[to] = by_number_[made->number] = made;
    is_empty_ = false;
  }
  const auto bundle = find(to);
  if (!bundle) return;
  const std::lock_guard lock(bundle->mutex);
  close(*bundle, lane);
  bundle->lanes[lane] = Member{Connection(std::move(stream))};
  if (!watch(EPOLL_CTL_ADD, *bundle, lane)) close(*bundle, lane);
}

void Bundles::trust(const Endpoint& to) {
  const auto bundle = find(to);
  if (!bundle) return;
  const std::lock_guard lock(bundle->mutex);
  bundle->is_trusted = true;
}

void Bundles::remove(const Endpoint& to) {
  const auto bundle = find(to);
  if (!bundle) return;
  const std::lock_guard lock(bundle->mutex);
  for (const std::size_t lane : {kExpress, kMain}) close(*bundle, lane);
  const std::lock_guard tables(mutex_);
  by_endpoint_.erase(to);
  by_number_.erase(bundle->number);
  is_empty_ = by_endpoint_.empty();
  news_.erase(news_.lower_bound({to, News::kBusy}), news_.upper_bound({to, News::kBroken}));
}

// --- news

void Bundles::count(Bundle& bundle, std::size_t bytes) {
  if (bundle.carried >= kBusyBytes || bytes <= transport::kSmallBytes) return;
  bundle.carried += bytes;
  if (bundle.carried >= kBusyBytes && !bundle.lanes[kExpress]) tell(bundle, News::kBusy);
}

void Bundles::tell(const Bundle& bundle, News news) {
  const std::lock_guard lock(mutex_);
  if (news_.emplace(bundle.to, news).second) wakeup_.notify();
}

std::set<std::pair<Endpoint, Bundles::News>> Bundles::take_news() {
  const std::lock_guard lock(mutex_);
  wakeup_.acknowledge();
  return std::exchange(news_, {});
}

}  // namespace ginnel::carrier
