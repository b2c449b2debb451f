// Serves one stream of a sender at `recv`: does the work on files that transfer::Receiver asks for.
//
// One thread: the one that calls run().
#pragma once
#include "cli/files/conversation.h"
#include "cli/files/inbox.h"
#include "cli/files/landing.h"
#include "transfer/receiver.h"

namespace ginnel::cli {

class IncomingStream {
 public:
  IncomingStream(Inbox& inbox, Inbox::From from, ByteStream& stream)
      : inbox_(inbox),
        from_(std::move(from)),
        stream_(stream),
        conversation_(stream),
        number_(inbox.stream_number()) {}

  // Runs until the stream ends, the inbox is closed or a newer stream replaces this one.
  void run();

 private:
  using Refusal = transfer::Refusal;

  void on(transfer::Receiver::Offered& offered);
  void on(transfer::Receiver::Begun& begun);
  void on(transfer::Receiver::Content& content);
  void on(transfer::Receiver::Complete& complete);
  void on(transfer::Receiver::Damaged& damaged);

  // The steps that decide about an offer. False: the decision is made, and the next steps are
  // skipped.
  bool may_offer();
  bool compare_existing();
  bool compare_content();
  bool wait_for_part();
  void propose_part();
  Result<bool, Refusal> name_file(const crypto::Digest& digest);
  Result<bool, Refusal> complete(const crypto::Digest& digest);
  Result<bool, Refusal> complete_tree(const crypto::Digest& digest);
  Inbox::Subject tree_subject() const;
  // Called during long work: tells the sender that this node is still busy with it. False: nobody
  // waits for the result any more.
  bool tick();
  bool is_over();
  void give_up();
  void refuse(const Refusal& refusal);
  void forget();

  Inbox& inbox_;
  const Inbox::From from_;
  ByteStream& stream_;
  Conversation<transfer::Receiver> conversation_;
  const std::uint64_t number_;
  transfer::Receiver core_;
  transfer::Offer offer_;
  std::optional<Landing> landing_;  // of the offer that is served now
  Inbox::Subject subject_;          // of the same offer
  ByteVector content_;              // of an offer that is not a file
  Instant heard_;                   // when the last bytes came from the sender
  Instant ticked_;
  bool over_ = false;
};

}  // namespace ginnel::cli
