#include "daemon/link_bench/counterpart.h"

#include <algorithm>

#include "daemon/daemon.h"
#include "daemon/link_bench/decide.h"
#include "daemon/peers.h"
#include "io/clock.h"

namespace ginnel::runtime::bench {
namespace {

bool has_address(const PeerInfo& peer, const Address& address) {
  return std::ranges::count(peer.addresses, address.text()) > 0;
}

}  // namespace

Counterpart::Counterpart(Daemon& daemon) : daemon_(daemon) {
  daemon_.node().streams().subscribe(kChannel);
}

void Counterpart::offer(const node::StreamOffered& offered, bool is_free) {
  node::Streams& streams = daemon_.node().streams();
  const Instant now = io::now();
  const bool is_same = talk_ && talk_->id().peer == offered.id.peer;
  const bool is_load = is_same && !load_ && flags_ && (*flags_ & Message::kByStream) != 0;
  if (is_same && !is_load) end();  // a node makes one at a time, so it has given that one up
  const bool may = is_load || (is_free && !talk_ && allowances_.take(now, offered.id.peer));
  if (!may) return streams.refuse(offered.id, control::StreamReset::Code::kRefused);
  if (!streams.accept(offered.id)) return;
  if (is_load) {
    auto load = std::make_unique<StreamLoad>(streams, offered.id, task());
    stream_load_ = load.get();
    load_ = std::move(load);
    return;
  }
  talk_.emplace(streams, offered.id);
  transfers_ = 0;
  deadline_ = now + kPauseMax;
  if (!is_same) ends_at_ = now + kTalkMax;  // nobody keeps its turn by beginning anew
  (void)handle_ready(offered.id);
}

bool Counterpart::handle_ready(const node::StreamId& id) {
  if (stream_load_ && stream_load_->id() == id) return stream_load_->move(), true;
  if (!talk_ || talk_->id() != id) return false;
  while (talk_) {
    const auto message = talk_->hear();
    if (!message) break;
    hear(*message);
  }
  if (talk_ && talk_->is_over()) end();
  return true;
}

void Counterpart::hear(const Message& message) {
  const Instant now = io::now();
  if (message.word == Word::kMeasure && !flags_ && transfers_++ < kTransfersMax) {
    begin(now, message);
  } else if (message.word == Word::kStop && flags_) {
    stop(now, message);
  } else if (message.word == Word::kCount && flags_) {
    before_ = daemon_.node().repairs().count(talk_->id().peer);
  } else {
    end();
  }
}

void Counterpart::tick(Instant now) {
  if (talk_ && (now >= std::min(deadline_, ends_at_) || has_moved())) end();
}

bool Counterpart::has_moved() const {
  return flags_ && daemon_.node().is_hub() &&
         info_of(daemon_.node(), talk_->id().peer).path.endpoint != endpoint_;
}

Load::Task Counterpart::task() const {
  return (*flags_ & Message::kYouSend) != 0 ? Load::Task::kSend : Load::Task::kReceive;
}

void Counterpart::begin(Instant now, const Message& wish) {
  flags_ = wish.detail;
  if ((*flags_ & Message::kByStream) == 0 && !listen()) {
    flags_.reset();
    return talk_->say({.word = Word::kReady});
  }
  const Id& peer = talk_->id().peer;
  endpoint_ = info_of(daemon_.node(), peer).path.endpoint;
  deadline_ = now + kTransferMax;
  before_ = daemon_.node().repairs().count(peer);
  if (*flags_ & Message::kWithoutRepair) daemon_.node().repairs().hold(now, peer, kTransferMax);
  const std::uint16_t port = listener_ ? listener_->local().port : std::uint16_t{0};
  talk_->say({.word = Word::kReady, .port = port});
}

// False: this host has no overlay address of that family.
bool Counterpart::listen() {
  const bool is_v4 = (*flags_ & Message::kIpv6) == 0;
  const auto own = daemon_.tun_addresses();
  const auto at = std::ranges::find(own, is_v4, &Address::is_v4);
  if (at == own.end()) return false;
  auto listener = io::TcpListener::open({*at, 0});
  if (!listener) return false;
  listener_ = *std::move(listener);
  return daemon_.loop()
      .watch(listener_->fd(), {.read = true}, [this](io::Ready) { accept(); })
      .has_value();
}

void Counterpart::accept() {
  while (auto stream = listener_->accept()) {
    const PeerInfo peer = info_of(daemon_.node(), talk_->id().peer);
    if (load_ || !has_address(peer, stream->peer().address)) continue;
    load_ = std::make_unique<TcpLoad>(daemon_.loop(), *std::move(stream), task());
  }
}

void Counterpart::stop(Instant now, const Message& told) {
  const Id peer = talk_->id().peer;
  const Nanoseconds round_trip = load_ ? load_->round_trip() : Nanoseconds{};
  Message done{.word = Word::kDone};
  if (task() == Load::Task::kReceive) {
    done.losses = daemon_.node().repairs().count(peer).since(before_);
  } else {
    done.detail = static_cast<std::uint8_t>(decide(daemon_, peer, told.losses, round_trip));
  }
  end_transfer();
  talk_->say(done);
  deadline_ = now + kPauseMax;
}

void Counterpart::end_transfer() {
  stream_load_ = nullptr;
  load_.reset();
  if (listener_) daemon_.loop().unwatch(listener_->fd());
  listener_.reset();
  flags_.reset();
}

void Counterpart::end() {
  if (!talk_) return;
  (void)daemon_.node().repairs().release(io::now(), talk_->id().peer, {}, std::nullopt);
  end_transfer();
  talk_.reset();
}

}  // namespace ginnel::runtime::bench
