// Sends files to one peer, reconnecting and resuming when the stream fails. Small files are
// pipelined. Not thread-safe.
//
//   OutgoingFiles files(open, {.peer = "bob"}, on_progress);
//   files.post(source, on_done);
//   files.flush();
#pragma once
#include <deque>
#include <optional>
#include <string>

#include "apps/file_transfer/protocol/sender.h"
#include "apps/file_transfer/source.h"
#include "apps/file_transfer/stream_pump.h"

namespace ginnel::apps {

struct SentFile {
  crypto::Digest digest{};
  bool already_present = false;  // identical content on the receiver
  std::uint64_t resumed = 0;     // bytes left by an earlier `send`
};

class OutgoingFiles {
 public:
  struct Options {
    std::string peer;       // peer name shown to the user
    std::string directory;  // relative to the receiver's directory
    bool replace = false;
    std::uint64_t transfer = 0;  // random ID
    Nanoseconds timeout{};       // for the first response
    Nanoseconds give_up{};       // idle timeout after the first response
    std::function<bool()> interrupted = [] { return false; };
    // Called once per wait, with the reason and the maximum duration.
    // Called again if a slow peer turns out to have no receiver.
    std::function<void(const std::string& reason, Nanoseconds remaining)> on_wait = [](auto&&...) {
    };
  };
  // Called frequently for the current file. `acknowledged` decreases only if the file restarts.
  using OnProgress = std::function<void(const Source&, std::uint64_t acknowledged)>;

  OutgoingFiles(OpenStream open, Options options, OnProgress on_progress)
      : open_(std::move(open)),
        options_(std::move(options)),
        on_progress_(std::move(on_progress)) {}

  // Called once per source, in any order, from post() or a later call. Errors: kNoSubscriber,
  // kTimeout (receiver lost), kDenied, kExists, kFile (I/O error at either end, or the file
  // changed), kCancelled, and permanent stream errors such as kUnknownPeer and kNotRunning.
  using OnDone = std::function<void(const Result<SentFile, Error>&)>;
  void post(Source source, OnDone on_done);
  // Blocks until all posted sources have completed.
  void flush() { drain_in_flight(0); }
  // Closes the stream after the last file.
  void finish();
  // Returns true if the receiver does not allow this node.
  bool is_sender_rejected() const { return sender_rejected_; }

 private:
  struct Stream {
    explicit Stream(std::unique_ptr<ByteStream> opened) : bytes(std::move(opened)), pump(*bytes) {}
    std::unique_ptr<ByteStream> bytes;
    StreamPump<file_transfer::Sender> pump;
    file_transfer::Sender core;
  };
  // A source awaiting its result. One that is not pipelined is the only one in flight.
  struct InFlight {
    Source source;
    OnDone on_done;
    bool is_pipelined = false;
    bool replaces = false;                 // the receiver reported different content
    std::optional<std::uint64_t> resumed;  // the initial start offset
  };
  // Pipeline depth; enough for a 100 ms RTT.
  static constexpr std::size_t kInFlightMax = 128;

  // Runs until at most `max_pending` sources are in flight.
  void drain_in_flight(std::size_t max_pending);
  Result<void, Error> step_in_flight(bool wait);
  void complete_front(const Result<SentFile, Error>& sent);
  void handle_front_rejected(const file_transfer::Rejection& rejection);
  file_transfer::Offer make_offer(const Source& source) const;

  Result<void, Error> open();
  // Sleeps before reconnecting. Fails if interrupted or timed out.
  Result<void, Error> back_off(const Error& reason);
  Instant deadline() const;
  Result<void, Error> handle(const file_transfer::Sender::Event& event);
  Result<void, Error> fill(const Source& source);
  std::optional<crypto::Sha256> hash(const Source& source, std::uint64_t size);
  Error rejection_error(const file_transfer::Rejection& rejection, const Source& source);
  Error timeout_error(const std::string& reason) const;
  void notify_waiting(const Error& reason);

  const OpenStream open_;
  const Options options_;
  const OnProgress on_progress_;
  std::optional<Stream> stream_;
  std::deque<InFlight> in_flight_;
  std::size_t offered_ = 0;  // in-flight sources offered on this stream
  bool sender_rejected_ = false;
  bool has_connected_ = false;     // a receiver has responded
  bool wait_reported_ = false;     // on_wait was called for this wait
  bool silence_reported_ = false;  // its reason was only a timeout
  Instant last_received_;
  std::uint64_t read_offset_ = 0;
  ByteVector chunk_;
};

}  // namespace ginnel::apps
