#include "apps/file_transfer/outgoing_files.h"

#include <chrono>
#include <thread>

#include "apps/file_transfer/file_hash.h"
#include "apps/interrupted.h"
#include "base/printable.h"
#include "config/values.h"
#include "io/clock.h"

namespace ginnel::apps {
namespace {

using namespace std::chrono_literals;
using file_transfer::Sender;

// Interval for checking Ctrl-C and redrawing progress.
constexpr Nanoseconds kStepPeriod = 200ms;
constexpr Nanoseconds kReconnectDelay = 100ms;
// The first attempt to open a stream ends early, so that the user sees why the command is waiting.
constexpr Nanoseconds kFirstOpenTimeout = 1s;

Error file_changed_error(const Source& source) {
  return {Errc::kFile, "send " + source.path() + ": the file changed during the transfer",
          "retry when it is not being written to"};
}

// Returns true for errors that retrying cannot fix.
bool is_permanent(const Error& error, bool has_connected) {
  switch (error.code) {
    case Errc::kUsage:
    case Errc::kPermission:
    case Errc::kDenied:
    case Errc::kCancelled: return true;
    case Errc::kNotRunning: return !has_connected;  // mid-transfer, our daemon may be restarting
    default: return false;
  }
}

}  // namespace

Error OutgoingFiles::timeout_error(const std::string& reason) const {
  if (!has_connected_) {
    return {Errc::kNoSubscriber, "no receiver on " + options_.peer + ": " + reason,
            "on that node: ginnel recv"};
  }
  return {Errc::kTimeout,
          "the receiver on " + options_.peer + " was unreachable for " +
              config::format_duration(options_.give_up) + ": " + reason,
          "run the same command again to resume"};
}

Result<void, Error> OutgoingFiles::open() {
  for (;;) {
    const Nanoseconds remaining = deadline() - io::now();
    const Nanoseconds timeout = wait_reported_ ? remaining : std::min(remaining, kFirstOpenTimeout);
    auto stream = open_(std::max(Nanoseconds(1ms), timeout));
    if (options_.interrupted()) return Fail(interrupted_error());
    if (stream) {
      stream_.emplace(*std::move(stream));
      return {};
    }
    if (is_permanent(stream.error(), has_connected_)) return Fail(stream.error());
    if (const auto paused = back_off(stream.error()); !paused) return paused;
  }
}

Instant OutgoingFiles::deadline() const {
  return last_received_ + (has_connected_ ? options_.give_up : options_.timeout);
}

void OutgoingFiles::notify_waiting(const Error& reason) {
  // A timeout does not show whether there is a receiver, so the eventual response is reported too.
  const bool is_silent = !has_connected_ && reason.code == Errc::kTimeout;
  if (wait_reported_ && (is_silent || !silence_reported_)) return;
  wait_reported_ = true;
  silence_reported_ = is_silent;
  std::string text = "lost the connection to the receiver on " + options_.peer;
  if (is_silent) {
    text = "no response from " + options_.peer + " yet";
  } else if (!has_connected_) {
    text = reason.code == Errc::kUnknownPeer ? reason.text + " yet"
                                             : "no receiver on " + options_.peer + " yet";
  }
  options_.on_wait(text, deadline() - io::now());
}

Result<void, Error> OutgoingFiles::back_off(const Error& reason) {
  if (io::now() + kReconnectDelay >= deadline()) {
    if (!has_connected_ && reason.code == Errc::kUnknownPeer) return Fail(reason);
    return Fail(timeout_error(reason.text));
  }
  notify_waiting(reason);
  std::this_thread::sleep_for(kReconnectDelay);
  if (options_.interrupted()) return Fail(interrupted_error());
  return {};
}

file_transfer::Offer OutgoingFiles::make_offer(const Source& source) const {
  file_transfer::Offer out = source.offer();
  out.directory = options_.directory;
  out.transfer = options_.transfer;
  // Resending a directory implies updating its contents.
  out.replace = options_.replace || !out.tree.empty();
  return out;
}

void OutgoingFiles::post(Source source, OnDone on_done) {
  // With --force, wait for the receiver's response so that identical content is not resent.
  const bool needs_round_trip = options_.replace && source.offer().tree.empty();
  const bool is_pipelined = source.is_small() && !needs_round_trip;
  if (!is_pipelined) flush();
  if (in_flight_.empty()) last_received_ = io::now();
  in_flight_.push_back({std::move(source), std::move(on_done), is_pipelined});
  drain_in_flight(is_pipelined ? kInFlightMax : 0);
}

void OutgoingFiles::drain_in_flight(std::size_t max_pending) {
  do {
    if (in_flight_.empty()) return;
    const auto done = step_in_flight(in_flight_.size() > max_pending);
    if (done) continue;
    if (stream_) stream_->bytes->reset();  // the receiver keeps the partial file
    stream_.reset();
    while (!in_flight_.empty()) complete_front(Fail(done.error()));
  } while (in_flight_.size() > max_pending);
}

void OutgoingFiles::complete_front(const Result<SentFile, Error>& sent) {
  const InFlight first = std::move(in_flight_.front());
  in_flight_.pop_front();
  offered_ -= std::min<std::size_t>(offered_, 1);
  if (sent) on_progress_(first.source, first.source.size());
  first.on_done(sent);
}

void OutgoingFiles::handle_front_rejected(const file_transfer::Rejection& rejection) {
  InFlight& first = in_flight_.front();
  // Sender itself repeats an offer that is not pipelined.
  const bool may_replace =
      first.is_pipelined && make_offer(first.source).replace && !first.replaces;
  if (rejection.code != file_transfer::RejectCode::kExists || !may_replace)
    return complete_front(Fail(rejection_error(rejection, first.source)));
  InFlight retry = std::move(first);
  retry.replaces = true;
  in_flight_.pop_front();
  --offered_;
  in_flight_.push_back(std::move(retry));
}

// After reconnecting, re-offers everything in flight. The receiver skips what it already has.
Result<void, Error> OutgoingFiles::step_in_flight(bool wait) {
  if (!stream_) {
    if (const auto opened = open(); !opened) return opened;
    offered_ = 0;
  }
  for (; offered_ < in_flight_.size(); ++offered_) {
    const InFlight& next = in_flight_[offered_];
    file_transfer::Offer offer = make_offer(next.source);
    if (next.is_pipelined) {
      offer.replace = next.replaces;
      stream_->core.offer_whole(std::move(offer), next.source.content());
    } else {
      stream_->core.offer(std::move(offer));
    }
  }
  const PumpResult pumped = stream_->pump.step(stream_->core);
  if (stream_->pump.received_data()) {
    last_received_ = io::now();
    has_connected_ = true;
    wait_reported_ = false;
  }
  while (const auto event = stream_->core.poll_event()) {
    if (const auto handled = handle(*event); !handled) return handled;
  }
  if (in_flight_.empty()) return {};
  if (pumped == PumpResult::kProtocolError) {
    return Fail(
        Error{Errc::kDenied, options_.peer + " uses an incompatible file transfer protocol", ""});
  }
  if (const InFlight& first = in_flight_.front(); !first.is_pipelined) {
    if (const auto filled = fill(first.source); !filled) return filled;
    on_progress_(first.source, stream_->core.acknowledged());
  }
  if (options_.interrupted()) return Fail(interrupted_error());
  if (io::now() > deadline()) return Fail(timeout_error("no response"));
  if (pumped == PumpResult::kBroken || pumped == PumpResult::kEof) {
    stream_.reset();
    return back_off({Errc::kUnreachable, "connection lost", ""});
  }
  if (pumped == PumpResult::kIdle && wait) stream_->bytes->wait(kStepPeriod);
  return {};
}

// Each event concerns the first source in flight.
Result<void, Error> OutgoingFiles::handle(const Sender::Event& event) {
  InFlight& first = in_flight_.front();
  if (const auto* wanted = std::get_if<Sender::HashRequest>(&event)) {
    auto hashed = hash(first.source, wanted->size);
    if (!hashed)
      return Fail(options_.interrupted() ? interrupted_error() : file_changed_error(first.source));
    stream_->core.handle_hashed(*std::move(hashed));
  } else if (const auto* started = std::get_if<Sender::Started>(&event)) {
    read_offset_ = started->offset;
    if (!first.resumed) first.resumed = read_offset_;
  } else if (const auto* done = std::get_if<Sender::Done>(&event)) {
    complete_front(SentFile{done->digest, done->already_present, first.resumed.value_or(0)});
  } else {
    handle_front_rejected(std::get<Sender::Rejected>(event).rejection);
  }
  return {};
}

// Hashing can take a long time, so restart the idle timeout afterwards.
std::optional<crypto::Sha256> OutgoingFiles::hash(const Source& source, std::uint64_t size) {
  auto out = source.hash(size, [&] { return !options_.interrupted(); });
  last_received_ = io::now();
  return out;
}

Result<void, Error> OutgoingFiles::fill(const Source& source) {
  if (const std::size_t wanted = stream_->core.send_capacity()) {
    chunk_.resize(wanted);
    if (!source.read(read_offset_, chunk_)) return Fail(file_changed_error(source));
    stream_->core.push(chunk_);
    read_offset_ += wanted;
  }
  if (!stream_->core.all_pushed()) return {};
  // A file that was only appended to, such as a log, counts as unchanged.
  if (source.changed()) {
    const auto prefix = hash(source, source.size());
    if (!prefix || prefix->digest() != stream_->core.pushed_digest())
      return Fail(file_changed_error(source));
  }
  stream_->core.end();
  return {};
}

Error OutgoingFiles::rejection_error(const file_transfer::Rejection& rejection,
                                     const Source& source) {
  const std::string what = "send " + source.path() + ": ";
  const std::string reason = printable(rejection.reason);
  switch (rejection.code) {
    case file_transfer::RejectCode::kDenied:
      return {Errc::kDenied, what + options_.peer + " rejected it: " + reason, ""};
    case file_transfer::RejectCode::kSender:
      sender_rejected_ = true;
      return {Errc::kDenied,
              "send: " + options_.peer + " does not accept files from this node: " + reason,
              "on that node, add this one to `ginnel recv --allow`"};
    case file_transfer::RejectCode::kExists:
      return {Errc::kExists, what + "already exists on " + options_.peer + ": " + reason,
              !source.offer().tree.empty() ? "on that node: ginnel recv --replace"
              : options_.replace           ? ""
                                 : "use --force, with `ginnel recv --replace` on the receiver"};
    case file_transfer::RejectCode::kVersion:
      return {Errc::kDenied, what + options_.peer + " runs an incompatible version: " + reason,
              "update both nodes to the same version"};
    case file_transfer::RejectCode::kChecksum: return {Errc::kFile, what + reason, "send it again"};
    case file_transfer::RejectCode::kFile: break;
  }
  return {Errc::kFile, what + options_.peer + " cannot write it: " + reason,
          "fix the problem, then send again to resume"};
}

void OutgoingFiles::finish() {
  if (stream_) stream_->bytes->finish();
  stream_.reset();
}

}  // namespace ginnel::apps
