// The sending side of `send`: sends files to one peer, one after the other. When a stream breaks,
// it opens another one.
//
//   OutgoingFiles files(open, {.peer = "bob"}, on_progress);
//   files.post(source, on_settled);
//   files.settle();
//
// Small files are sent one after the other without waiting for the answer to each.
//
// One thread.
#pragma once
#include <deque>
#include <optional>
#include <string>

#include "cli/files/conversation.h"
#include "cli/files/source.h"
#include "transfer/sender.h"

namespace ginnel::cli {

struct SentFile {
  crypto::Digest digest{};
  bool was_there = false;     // the receiver had the same content already
  std::uint64_t resumed = 0;  // bytes that the receiver had from an earlier `send`
};

class OutgoingFiles {
 public:
  struct Options {
    std::string peer;    // its name in errors and notes
    std::string folder;  // inside the receiver's folder
    bool replace = false;
    std::uint64_t transfer = 0;  // random
    Nanoseconds timeout{};       // how long it waits for a first answer
    Nanoseconds give_up{};       // how long a receiver that has answered may then be silent
    std::function<bool()> interrupted = [] { return false; };
    // Called once for each wait, with the reason ("nobody here is called bob yet") and the longest
    // time that the wait can take.
    std::function<void(const std::string& why, Nanoseconds left)> on_wait = [](auto&&...) {};
  };
  // Called often, for the file that is being sent. `acknowledged` shrinks only if the receiver's
  // part was useless and the file starts again.
  using OnProgress = std::function<void(const Source&, std::uint64_t acknowledged)>;

  OutgoingFiles(OpenStream open, Options options, OnProgress on_progress)
      : open_(std::move(open)),
        options_(std::move(options)),
        on_progress_(std::move(on_progress)) {}

  // Called once for each source, in post() or in a later call, in any order. Errors: kNoSubscriber
  // (nobody receives), kTimeout (the receiver was gone for too long), kDenied, kExists, kFile (a
  // file error at either end, or the file changed meanwhile), kCancelled (interrupted), and the
  // errors of opening a stream for which waiting does not help: kUnknownPeer, kNotRunning, …
  using OnSettled = std::function<void(const Result<SentFile, Error>&)>;
  void post(Source source, OnSettled on_settled);
  // Waits until every posted source has its result.
  void settle() { serve_flying(0); }
  // Ends the stream, when everything was sent.
  void finish();
  // The receiver takes nothing from this node at all.
  bool is_shut_out() const { return shut_out_; }

 private:
  struct Stream {
    explicit Stream(std::unique_ptr<ByteStream> opened)
        : bytes(std::move(opened)), conversation(*bytes) {}
    std::unique_ptr<ByteStream> bytes;
    Conversation<transfer::Sender> conversation;
    transfer::Sender core;
  };
  // nullopt: the stream broke.
  using Settled = std::optional<Result<SentFile, Error>>;

  // A small source that was posted and has no result yet.
  struct Flying {
    Source source;
    OnSettled on_settled;
    bool replaces = false;  // the receiver has said that its content differs
  };
  // This many small sources can be under way; post() then waits for the first of them. This is
  // enough for a path of 100 ms.
  static constexpr std::size_t kFlyingMax = 128;

  Result<SentFile, Error> send(const Source& source);
  // Works until at most `left` small sources are under way.
  void serve_flying(std::size_t left);
  Result<void, Error> step_flying(bool wait);
  void settle_first(const Result<SentFile, Error>& sent);
  void refused_first(const transfer::Refusal& refusal);
  Moved move();
  // A reason to stop: the user interrupted, or the receiver has been silent for too long.
  std::optional<Error> look_around() const;
  transfer::Offer offer_of(const Source& source) const;

  Result<void, Error> open();
  // Waits before the next stream is opened. Error: the time is over, or the user interrupted.
  Result<void, Error> pause(const Error& why);
  Instant patience_end() const;
  Settled offer(const Source& source);
  Settled step(const Source& source);
  Settled handle(const transfer::Sender::Event& event, const Source& source);
  std::optional<Error> fill(const Source& source);
  bool hash(const Source& source, std::uint64_t size);
  bool is_still_true(const Source& source);
  Error alien() const;
  Error refused(const transfer::Refusal& refusal, const Source& source);
  Error gone(const std::string& why) const;
  void tell_wait(const Error& why);

  const OpenStream open_;
  const Options options_;
  const OnProgress on_progress_;
  std::optional<Stream> stream_;
  std::deque<Flying> flying_;
  std::size_t offered_ = 0;  // how many of flying_ were offered on this stream
  bool shut_out_ = false;
  bool was_there_ = false;                // a receiver has answered
  bool told_ = false;                     // on_wait was called for this wait
  Instant heard_;                         // when the receiver was last heard
  std::uint64_t at_ = 0;                  // the offset in the source that is read next
  std::optional<std::uint64_t> resumed_;  // the offset at which this file began first
  ByteVector piece_;
};

}  // namespace ginnel::cli
