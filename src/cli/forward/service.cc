#include "cli/forward/service.h"

#include <algorithm>

#include "cli/allowed.h"
#include "io/clock.h"

namespace ginnel::cli {
namespace {

using namespace std::chrono_literals;

// Shorter than the time that `forward` waits.
constexpr Nanoseconds kDialLimit = 1500ms;
// With more refused streams the oldest one is reset. While a lost verdict is sent again, one
// `forward` can open so many others.
constexpr std::size_t kRefusedMax = 256;

// Sends the verdict. This never has to wait, because a new stream always has room for its first
// byte.
bool say(Stream& stream, Verdict verdict) {
  const std::array<std::byte, 1> byte{static_cast<std::byte>(verdict)};
  return stream.write(byte).has_value();
}

}  // namespace

bool Service::allows(const Id& peer) const {
  return is_allowed(options_.allow, node_, peer);
}

void Service::take(Stream stream) {
  if (!allows(stream.peer())) return refuse(std::move(stream), Verdict::kNotAllowed);
  auto tcp = io::TcpStream::dial(options_.to);
  if (!tcp) return refuse(std::move(stream), Verdict::kNoListener);
  const std::uint64_t number = next_++;
  Dialling& dialling = dialling_[number];
  dialling.tcp = *std::move(tcp);
  dialling.stream = std::move(stream);
  dialling.alarm = loop_.add_alarm([this, number] { give_up(number); });
  loop_.set(dialling.alarm, io::now() + kDialLimit);
  const bool watched = loop_.watch(dialling.tcp->fd(), {.write = true}, [this, number](io::Ready) {
    dialled(number);
  }).has_value();
  if (!watched) give_up(number);
}

// A reset would overtake the verdict. So the stream stays until `forward` has read that and resets
// it.
void Service::refuse(Stream stream, Verdict verdict) {
  if (!say(stream, verdict) || !stream.finish()) return;
  const std::uint64_t number = next_++;
  stream.on_readable(
      [this, &tasks = tasks_, number] { tasks.put([this, number] { refused_.erase(number); }); });
  if (refused_.size() == kRefusedMax) refused_.erase(refused_.begin());
  refused_.emplace(number, std::move(stream));
}

void Service::dialled(std::uint64_t number) {
  if (!dialling_.at(number).tcp->is_connected()) return give_up(number);
  Dialling dialling = end(number);
  if (!say(*dialling.stream, Verdict::kConnected)) return;  // the peer is gone
  const auto bridge = std::make_shared<Bridge>(loop_, tasks_, *std::move(dialling.tcp),
                                               *std::move(dialling.stream));
  bridges_.emplace(number, bridge);
  bridge->start([this, number] { bridges_.erase(number); });
}

void Service::give_up(std::uint64_t number) {
  Dialling dialling = end(number);
  refuse(*std::move(dialling.stream), Verdict::kNoListener);
}

Service::Dialling Service::end(std::uint64_t number) {
  const auto it = dialling_.find(number);
  Dialling out = std::move(it->second);
  dialling_.erase(it);
  loop_.unwatch(out.tcp->fd());
  loop_.remove(out.alarm);
  return out;
}

}  // namespace ginnel::cli
