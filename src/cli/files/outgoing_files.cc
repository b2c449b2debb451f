#include "cli/files/outgoing_files.h"

#include <chrono>
#include <thread>

#include "base/printable.h"
#include "cli/files/file_hash.h"
#include "io/clock.h"
#include "runtime/config/values.h"

namespace ginnel::cli {
namespace {

using namespace std::chrono_literals;
using transfer::Sender;

// `send` checks for ^C and redraws the progress at this interval.
constexpr Nanoseconds kStepPeriod = 200ms;
constexpr Nanoseconds kOpenPause = 100ms;
// The longest time for one try to open a stream; ^C has no effect before it ends.
constexpr Nanoseconds kOpenLimit = 2s;
// The first try is shorter, so that the user soon learns what the verb waits for.
constexpr Nanoseconds kFirstOpenLimit = 1s;

Error changed(const Source& source) {
  return {Errc::kFile, "send " + source.path() + ": the file changed while it was sent",
          "send it again when nobody writes to it"};
}

// True for errors that waiting cannot solve. Any other error means that nobody receives now.
bool is_final(const Error& error, bool was_there) {
  switch (error.code) {
    case Errc::kUsage:
    case Errc::kPermission:
    case Errc::kDenied:
    case Errc::kCancelled: return true;
    case Errc::kNotRunning:
      return !was_there;  // false after a first answer: our daemon may come back
    default: return false;
  }
}

}  // namespace

Error OutgoingFiles::gone(const std::string& why) const {
  if (!was_there_) {
    return {Errc::kNoSubscriber, "nobody receives at " + options_.peer + ": " + why,
            "on that node: ginnel recv"};
  }
  return {Errc::kTimeout,
          options_.peer + " was gone for " + config::duration_text(options_.give_up) + ": " + why,
          "send the same again: it goes on where it stopped"};
}

Result<void, Error> OutgoingFiles::open() {
  for (;;) {
    const Nanoseconds left = patience_end() - io::now();
    const Nanoseconds limit = told_ ? kOpenLimit : kFirstOpenLimit;
    auto stream = open_(std::max(Nanoseconds(1ms), std::min(left, limit)));
    if (options_.interrupted()) return Fail(Error{Errc::kCancelled, "interrupted", ""});
    if (stream) {
      stream_.emplace(*std::move(stream));
      return {};
    }
    if (is_final(stream.error(), was_there_)) return Fail(stream.error());
    if (const auto paused = pause(stream.error()); !paused) return paused;
  }
}

Instant OutgoingFiles::patience_end() const {
  return heard_ + (was_there_ ? options_.give_up : options_.timeout);
}

void OutgoingFiles::tell_wait(const Error& why) {
  if (std::exchange(told_, true)) return;
  std::string text = options_.peer + " is gone";
  if (!was_there_) {
    text = why.code == Errc::kUnknownPeer ? why.text + " yet"
                                          : "nobody receives at " + options_.peer + " yet";
  }
  options_.on_wait(text, patience_end() - io::now());
}

Result<void, Error> OutgoingFiles::pause(const Error& why) {
  if (io::now() + kOpenPause >= patience_end()) {
    if (!was_there_ && why.code == Errc::kUnknownPeer) return Fail(why);
    return Fail(gone(why.text));
  }
  tell_wait(why);
  std::this_thread::sleep_for(kOpenPause);
  if (options_.interrupted()) return Fail(Error{Errc::kCancelled, "interrupted", ""});
  return {};
}

transfer::Offer OutgoingFiles::offer_of(const Source& source) const {
  transfer::Offer out = source.offer();
  out.folder = options_.folder;
  out.transfer = options_.transfer;
  // A user who sends a folder again wants its current content there.
  out.replace = options_.replace || !out.tree.empty();
  return out;
}

void OutgoingFiles::post(Source source, OnSettled on_settled) {
  // With --force, the receiver is asked first, so that the same content is not sent again.
  const bool asks = options_.replace && source.offer().tree.empty();
  if (!source.is_small() || asks) {
    settle();
    return on_settled(send(source));
  }
  if (flying_.empty()) heard_ = io::now();
  flying_.push_back({std::move(source), std::move(on_settled)});
  serve_flying(kFlyingMax);
}

void OutgoingFiles::serve_flying(std::size_t left) {
  do {
    if (flying_.empty()) return;
    const auto done = step_flying(flying_.size() > left);
    if (done) continue;
    stream_.reset();
    while (!flying_.empty()) settle_first(Fail(done.error()));
  } while (flying_.size() > left);
}

void OutgoingFiles::settle_first(const Result<SentFile, Error>& sent) {
  const Flying first = std::move(flying_.front());
  flying_.pop_front();
  offered_ -= std::min<std::size_t>(offered_, 1);
  if (sent) on_progress_(first.source, first.source.size());
  first.on_settled(sent);
}

void OutgoingFiles::refused_first(const transfer::Refusal& refusal) {
  Flying& first = flying_.front();
  const bool may_replace = offer_of(first.source).replace && !first.replaces;
  if (refusal.why != transfer::Why::kExists || !may_replace)
    return settle_first(Fail(refused(refusal, first.source)));
  Flying again = std::move(first);
  again.replaces = true;
  flying_.pop_front();
  --offered_;
  flying_.push_back(std::move(again));
}

// On a new stream, everything without a result is offered again. The receiver recognises what has
// arrived already, because it has the same content.
Result<void, Error> OutgoingFiles::step_flying(bool wait) {
  if (!stream_) {
    if (const auto opened = open(); !opened) return opened;
    offered_ = 0;
  }
  for (; offered_ < flying_.size(); ++offered_) {
    const Flying& next = flying_[offered_];
    transfer::Offer offer = offer_of(next.source);
    offer.replace = next.replaces;
    stream_->core.offer_whole(std::move(offer), next.source.content());
  }
  const Moved moved = move();
  while (const auto event = stream_->core.poll_event()) {
    if (const auto* done = std::get_if<Sender::Done>(&*event)) {
      settle_first(SentFile{done->digest, done->was_there, 0});
    } else if (const auto* no = std::get_if<Sender::Refused>(&*event)) {
      refused_first(no->refusal);
    }
  }
  if (flying_.empty()) return {};
  if (moved == Moved::kAlien) return Fail(alien());
  if (auto error = look_around()) return Fail(*std::move(error));
  if (moved == Moved::kBroken || moved == Moved::kEnded) {
    stream_.reset();
    return pause({Errc::kUnreachable, "the stream broke", ""});
  }
  if (moved == Moved::kNothing && wait) stream_->bytes->wait(kStepPeriod);
  return {};
}

Moved OutgoingFiles::move() {
  const Moved moved = stream_->conversation.move(stream_->core);
  if (stream_->conversation.heard()) {
    heard_ = io::now();
    was_there_ = true;
    told_ = false;
  }
  return moved;
}

std::optional<Error> OutgoingFiles::look_around() const {
  if (options_.interrupted()) return Error{Errc::kCancelled, "interrupted", ""};
  if (io::now() > patience_end()) return gone("it says nothing");
  return std::nullopt;
}

Error OutgoingFiles::alien() const {
  return {Errc::kDenied, options_.peer + " speaks another protocol for files", ""};
}

Result<SentFile, Error> OutgoingFiles::send(const Source& source) {
  resumed_.reset();
  heard_ = io::now();
  for (;;) {
    if (!stream_) {
      if (const auto opened = open(); !opened) return Fail(opened.error());
    }
    if (auto settled = offer(source)) return *std::move(settled);
    stream_.reset();
    const Error broke{Errc::kUnreachable, "the stream broke", ""};
    if (const auto paused = pause(broke); !paused) return Fail(paused.error());
  }
}

OutgoingFiles::Settled OutgoingFiles::offer(const Source& source) {
  stream_->core.offer(offer_of(source));
  for (;;) {
    const Moved moved = move();
    if (moved == Moved::kAlien) return Fail(alien());
    if (auto settled = step(source)) return settled;
    on_progress_(source, stream_->core.acknowledged());
    if (moved == Moved::kBroken || moved == Moved::kEnded) return std::nullopt;
    if (moved == Moved::kNothing) stream_->bytes->wait(kStepPeriod);
  }
}

OutgoingFiles::Settled OutgoingFiles::step(const Source& source) {
  while (const auto event = stream_->core.poll_event()) {
    if (auto settled = handle(*event, source)) return settled;
  }
  std::optional<Error> error = fill(source);
  if (!error) error = look_around();
  if (!error) return std::nullopt;
  // The receiver keeps the part that it has.
  stream_->bytes->reset();
  stream_.reset();
  return Fail(*std::move(error));
}

OutgoingFiles::Settled OutgoingFiles::handle(const Sender::Event& event, const Source& source) {
  if (const auto* wanted = std::get_if<Sender::Hash>(&event)) {
    if (hash(source, wanted->size)) return std::nullopt;
    stream_->bytes->reset();
    stream_.reset();
    if (options_.interrupted()) return Fail(Error{Errc::kCancelled, "interrupted", ""});
    return Fail(changed(source));
  }
  if (const auto* begin = std::get_if<Sender::Begin>(&event)) {
    at_ = begin->offset;
    if (!resumed_) resumed_ = at_;
    return std::nullopt;
  }
  if (const auto* done = std::get_if<Sender::Done>(&event)) {
    on_progress_(source, source.size());
    return SentFile{done->digest, done->was_there, resumed_.value_or(0)};
  }
  return Fail(refused(std::get<Sender::Refused>(event).refusal, source));
}

// This may take long, and the receiver sends nothing meanwhile, so heard_ is set afterwards.
bool OutgoingFiles::hash(const Source& source, std::uint64_t size) {
  auto out = source.hash(size, [&] { return !options_.interrupted(); });
  heard_ = io::now();
  if (!out) return false;
  stream_->core.handle_hashed(*std::move(out));
  return true;
}

// Another program has written to the file. If it only added bytes after those that were sent, as in
// a log, then the sent bytes are still what the file contained when its turn came.
bool OutgoingFiles::is_still_true(const Source& source) {
  const auto again = source.hash(source.size(), [&] { return !options_.interrupted(); });
  heard_ = io::now();
  return again && again->digest() == stream_->core.pushed_digest();
}

std::optional<Error> OutgoingFiles::fill(const Source& source) {
  if (const std::size_t wanted = stream_->core.wanted()) {
    piece_.resize(wanted);
    if (!source.read(at_, piece_)) return changed(source);
    stream_->core.push(piece_);
    at_ += wanted;
  }
  if (!stream_->core.all_pushed()) return std::nullopt;
  if (source.changed() && !is_still_true(source)) return changed(source);
  stream_->core.end();
  return std::nullopt;
}

Error OutgoingFiles::refused(const transfer::Refusal& refusal, const Source& source) {
  const std::string what = "send " + source.path() + ": ";
  const std::string reason = printable(refusal.reason);
  switch (refusal.why) {
    case transfer::Why::kDenied:
      return {Errc::kDenied, what + options_.peer + " refuses it: " + reason, ""};
    case transfer::Why::kSender:
      shut_out_ = true;
      return {Errc::kDenied, "send: " + options_.peer + " takes nothing from this node: " + reason,
              "on that node: ginnel recv --allow with the name of this one"};
    case transfer::Why::kExists:
      return {Errc::kExists, what + "it exists at " + options_.peer + ": " + reason,
              !source.offer().tree.empty() ? "on that node: ginnel recv --replace"
              : options_.replace           ? ""
                                           : "give --force, where `ginnel recv --replace` runs"};
    case transfer::Why::kVersion:
      return {Errc::kDenied, what + options_.peer + " has another version: " + reason,
              "bring both nodes to one version"};
    case transfer::Why::kChecksum: return {Errc::kFile, what + reason, "send it again"};
    case transfer::Why::kFile: break;
  }
  return {Errc::kFile, what + options_.peer + " cannot write it: " + reason,
          "mend that, and send it again: it goes on where it stopped"};
}

void OutgoingFiles::finish() {
  if (stream_) stream_->bytes->finish();
  stream_.reset();
}

}  // namespace ginnel::cli
