#include "transfer/sender.h"

#include <utility>

#include "base/assert.h"

namespace ginnel::transfer {

void Sender::offer(Offer offer) {
  GINNEL_ASSERT(idle());
  offer_ = std::move(offer);
  write_offer(false);
}

void Sender::write_offer(bool replace) {
  Offer said = offer_;
  said.replace = replacing_ = replace;
  append(said, outgoing_.tail());
  pushed_ = acknowledged_ = 0;
  was_there_ = false;
  state_ = State::kOffered;
}

void Sender::offer_whole(Offer offer, ConstBytes content) {
  GINNEL_ASSERT(state_ == State::kIdle);
  GINNEL_ASSERT(content.size() <= kDataBytesMax);
  offer.size = content.size();
  append(offer, outgoing_.tail());
  append(Start{0}, outgoing_.tail());
  if (!content.empty()) append_data(content, outgoing_.tail());
  const crypto::Digest digest = crypto::sha256({content});
  append(End{digest}, outgoing_.tail());
  flying_.push_back({digest});
}

Result<std::size_t, Drop> Sender::handle_stream_data(ConstBytes bytes) {
  std::size_t taken = 0;
  while (taken < bytes.size() && !reader_.failed()) {
    taken += reader_.feed(bytes.subspan(taken));
    if (!reader_.ready()) continue;
    if (const auto done = dispatch(reader_.take()); !done) return Fail(done.error());
  }
  if (reader_.failed()) return Fail(*reader_.drop());
  return taken;
}

// The receiver answers these offers in order; their content was sent already.
Result<void, Drop> Sender::dispatch_flying(const MessageReader::Whole& message) {
  switch (message.header.type) {
    case Type::kTake:
    case Type::kWritten: return {};
    case Type::kHave: flying_.front().was_there = true; return {};
    case Type::kDone:
      events_.emplace_back(Done{flying_.front().digest, flying_.front().was_there});
      break;
    case Type::kRefused: {
      auto refusal = parse_refusal(message.body);
      if (!refusal) return Fail(refusal.error());
      events_.emplace_back(Refused{*std::move(refusal)});
      break;
    }
    default: return Fail(Drop::kBadType);  // a type that only a sender sends
  }
  flying_.pop_front();
  return {};
}

Result<void, Drop> Sender::dispatch(const MessageReader::Whole& message) {
  if (!flying_.empty()) return dispatch_flying(message);
  switch (message.header.type) {
    case Type::kTake: return handle_take(message.body);
    case Type::kHave: return handle_have(message.body);
    case Type::kWritten: return handle_written(message.body);
    case Type::kDone: return handle_done();
    case Type::kRefused: return handle_refused(message.body);
    default: return Fail(Drop::kBadType);  // a type that only a sender sends
  }
}

Result<void, Drop> Sender::handle_take(ConstBytes body) {
  const auto take = parse_take(body);
  if (!take) return Fail(take.error());
  if (state_ != State::kOffered || take->offset > offer_.size) return Fail(Drop::kBadField);
  proposed_ = take->offset;
  theirs_ = take->digest;
  if (proposed_ == 0) {
    begin(crypto::Sha256(), 0);
  } else {
    state_ = State::kHashingPart;
    events_.emplace_back(Hash{proposed_});
  }
  return {};
}

Result<void, Drop> Sender::handle_have(ConstBytes body) {
  if (!body.empty() || state_ != State::kOffered) return Fail(Drop::kBadField);
  was_there_ = true;
  state_ = State::kHashingAll;
  events_.emplace_back(Hash{offer_.size});
  return {};
}

void Sender::handle_hashed(crypto::Sha256 hash) {
  GINNEL_ASSERT(state_ == State::kHashingPart || state_ == State::kHashingAll);
  if (state_ == State::kHashingAll) {
    hash_ = std::move(hash);
    append(End{hash_.digest()}, outgoing_.tail());
    state_ = State::kEnded;
  } else if (hash.digest() == theirs_) {
    begin(std::move(hash), proposed_);
  } else {
    begin(crypto::Sha256(), 0);  // another content, or damaged: start again
  }
}

void Sender::begin(crypto::Sha256 hash, std::uint64_t offset) {
  append(Start{offset}, outgoing_.tail());
  hash_ = std::move(hash);
  pushed_ = acknowledged_ = offset;
  state_ = State::kSending;
  events_.emplace_back(Begin{offset});
}

Result<void, Drop> Sender::handle_written(ConstBytes body) {
  const auto written = parse_written(body);
  if (!written) return Fail(written.error());
  if (state_ == State::kIdle) return Fail(Drop::kBadField);
  // Before START it only shows that the receiver is alive.
  if (state_ != State::kSending && state_ != State::kEnded) return {};
  if (written->offset > pushed_) return Fail(Drop::kBadField);
  acknowledged_ = std::max(acknowledged_, written->offset);
  return {};
}

Result<void, Drop> Sender::handle_done() {
  if (state_ != State::kEnded) return Fail(Drop::kBadField);
  acknowledged_ = offer_.size;
  settle(Done{hash_.digest(), was_there_});
  return {};
}

Result<void, Drop> Sender::handle_refused(ConstBytes body) {
  auto refusal = parse_refusal(body);
  if (!refusal) return Fail(refusal.error());
  const bool asked =
      state_ == State::kOffered || state_ == State::kSending || state_ == State::kEnded;
  if (!asked) return Fail(Drop::kBadField);
  if (refusal->why == Why::kExists) {
    handle_existing(*std::move(refusal));
  } else {
    settle(Refused{*std::move(refusal)});
  }
  return {};
}

void Sender::handle_existing(Refusal refusal) {
  if (offer_.replace && !replacing_) return write_offer(true);
  settle(Refused{std::move(refusal)});
}

void Sender::settle(Event event) {
  state_ = State::kIdle;
  events_.push_back(std::move(event));
}

std::size_t Sender::wanted() const {
  if (state_ != State::kSending || outgoing_.waiting() > 0) return 0;
  return static_cast<std::size_t>(std::min<std::uint64_t>(kDataBytesMax, offer_.size - pushed_));
}

void Sender::push(ConstBytes content) {
  GINNEL_ASSERT(!content.empty());
  GINNEL_ASSERT(content.size() <= wanted());
  append_data(content, outgoing_.tail());
  hash_.update(content);
  pushed_ += content.size();
}

void Sender::end() {
  GINNEL_ASSERT(all_pushed());
  append(End{hash_.digest()}, outgoing_.tail());
  state_ = State::kEnded;
}

std::optional<Sender::Event> Sender::poll_event() {
  if (events_.empty()) return std::nullopt;
  Event out = std::move(events_.front());
  events_.pop_front();
  return out;
}

}  // namespace ginnel::transfer
