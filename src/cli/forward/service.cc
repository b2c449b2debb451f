#include "cli/forward/service.h"

#include <algorithm>
#include <cerrno>
#include <system_error>

#include "base/allowance.h"
#include "cli/peer_name.h"
#include "io/clock.h"

namespace ginnel::cli {
namespace {

using namespace std::chrono_literals;

// Shorter than the time that `forward` waits.
constexpr Nanoseconds kDialLimit = 1500ms;
// With more refused streams the oldest one is reset. While a lost verdict is sent again, one
// `forward` can open so many others.
constexpr std::size_t kRefusedMax = 256;
// As many as a peer may have streams. A connection outlasts its stream while its server does not
// read, so they are counted here, too.
constexpr std::ptrdiff_t kOfPeerMax = 320;
// About refused connections: peers must not fill the log.
constexpr Allowance kLinesOfRefused(10, 10s);

// Sends the verdict. This never has to wait, because a new stream always has room for its first
// byte.
bool say(Stream& stream, Verdict verdict) {
  const std::array<std::byte, 1> byte{static_cast<std::byte>(verdict)};
  return stream.write(byte).has_value();
}

}  // namespace

bool Service::has_room_for(const Id& peer) const {
  const auto dials = std::ranges::count(dialling_, peer,
                                        [](const auto& row) { return row.second.stream->peer(); });
  const auto bridges =
      std::ranges::count(bridges_, peer, [](const auto& row) { return row.second->peer(); });
  return dials + bridges < kOfPeerMax;
}

void Service::take(Stream stream) {
  if (!allowed_.contains(stream.peer()))
    return refuse(std::move(stream), Verdict::kNotAllowed, "--allow does not name it");
  if (!has_room_for(stream.peer()))
    return refuse(std::move(stream), Verdict::kTooMany, "it has too many connections here");
  auto tcp = io::TcpStream::dial(options_.to);
  if (!tcp) return refuse_for_errno(std::move(stream), errno);
  const std::uint64_t number = next_++;
  Dialling& dialling = dialling_[number];
  dialling.tcp = *std::move(tcp);
  dialling.stream = std::move(stream);
  dialling.alarm = loop_.add_alarm([this, number] { give_up(number, ETIMEDOUT); });
  loop_.set(dialling.alarm, io::now() + kDialLimit);
  const bool watched = loop_
                           .watch(dialling.tcp->fd(), {.write = true},
                                  [this, number](io::Ready) { dialled(number); })
                           .has_value();
  if (!watched) give_up(number, ENOMEM);
}

// A reset would overtake the verdict. So the stream stays until `forward` has read that and resets
// it.
void Service::refuse(Stream stream, Verdict verdict, const std::string& why) {
  if (kLinesOfRefused.take(io::now(), lines_spent_))
    err_ << "ginnel: serve: refused " << peer_name(node_, stream.peer().text()) << ": " << why
         << "\n"
         << std::flush;
  if (!say(stream, verdict) || !stream.finish()) return;
  const std::uint64_t number = next_++;
  stream.on_readable(
      [this, &tasks = tasks_, number] { tasks.put([this, number] { refused_.erase(number); }); });
  if (refused_.size() == kRefusedMax) refused_.erase(refused_.begin());
  refused_.emplace(number, std::move(stream));
}

void Service::refuse_for_errno(Stream stream, int error) {
  refuse(std::move(stream), error == ECONNREFUSED ? Verdict::kNoListener : Verdict::kUnreachable,
         options_.to.text() + ": " + std::system_category().message(error));
}

void Service::dialled(std::uint64_t number) {
  if (const int error = dialling_.at(number).tcp->take_error()) return give_up(number, error);
  Dialling dialling = end(number);
  if (!say(*dialling.stream, Verdict::kConnected)) return;  // the peer is gone
  const auto bridge = std::make_shared<Bridge>(loop_, tasks_, *std::move(dialling.tcp),
                                               *std::move(dialling.stream));
  bridges_.emplace(number, bridge);
  bridge->start([this, number] { bridges_.erase(number); });
}

void Service::give_up(std::uint64_t number, int error) {
  Dialling dialling = end(number);
  refuse_for_errno(*std::move(dialling.stream), error);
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
