// Queues the messages of `msg` and `pub` with backpressure, and collects their losses.
#pragma once
#include <map>
#include <mutex>

#include "cli/attachment.h"

namespace ginnel::cli {

inline constexpr Flag kHeaderFlag = {.name = "--header",
                                     .value = "NAME:VALUE",
                                     .description = "add a header",
                                     .repeatable = true,
                                     .letter = 'H'};
// Returns the values of kHeaderFlag. Errors: kUsage, kTooLarge.
Result<Headers, Error> header_flags(const Arguments& arguments);

class MessageWriter {
 public:
  // `timeout` limits each wait for buffer space.
  MessageWriter(const Context& context, const Arguments& arguments, Attachment& attachment,
                std::string channel, std::optional<Nanoseconds> timeout, Headers headers);

  // Publishes the message if there is no `peer`. Errors: those of Node::send() and
  // Attachment::wait().
  Result<void, Error> write(const std::optional<std::string>& peer, std::string_view data);
  // Returns true once every message has been handled or lost, or false if some are still queued in
  // the daemon after `timeout`. Errors: those of Attachment::wait(), kTimeout (the daemon hangs).
  Result<bool, Error> flush(std::optional<Nanoseconds> timeout);
  // Returns one entry for each peer that has lost messages since the previous call.
  std::vector<Failed> take_losses();

 private:
  struct Loss {
    Error error;  // the most recent one
    std::size_t count = 0;
  };

  const Context& context_;
  const Arguments& arguments_;
  Attachment& attachment_;
  const std::string channel_;
  const std::optional<Nanoseconds> timeout_;
  const SendOptions options_;
  bool has_noted_backpressure_ = false;
  std::mutex mutex_;                    // guards losses_
  std::map<std::string, Loss> losses_;  // by peer
  Subscription undelivered_;
};

}  // namespace ginnel::cli
