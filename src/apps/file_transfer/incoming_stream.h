// Drives a transfer::Receiver for one incoming stream and performs its file I/O, on the thread that
// calls run().
#pragma once
#include "apps/file_transfer/file_writer.h"
#include "apps/file_transfer/inbox.h"
#include "apps/file_transfer/protocol/receiver.h"
#include "apps/file_transfer/stream_pump.h"

namespace ginnel::apps {

class IncomingStream {
 public:
  IncomingStream(Inbox& inbox, Inbox::SenderInfo from, ByteStream& stream, std::uint64_t id)
      : inbox_(inbox), from_(std::move(from)), stream_(stream), pump_(stream), stream_id_(id) {}

  // Runs until the stream ends, the inbox closes or a newer stream supersedes this one.
  void run();

 private:
  using Rejection = file_transfer::Rejection;

  void on(file_transfer::Receiver::Offered& offered);
  void on(file_transfer::Receiver::Started& started);
  void on(file_transfer::Receiver::Content& content);
  void on(file_transfer::Receiver::Complete& complete);
  void on(file_transfer::Receiver::ChecksumFailed& failed);

  // Steps in handling an offer. Each returns false if it has fully handled the offer.
  bool compare_existing();
  bool wait_for_part();

  void compare_content();
  void propose_resume();
  Result<bool, Rejection> commit_file(const crypto::Digest& digest);
  Result<bool, Rejection> complete(const crypto::Digest& digest);
  Result<bool, Rejection> complete_tree(const crypto::Digest& digest);
  Inbox::TransferKey tree_key() const;
  // Sends keepalives during long operations. Returns false if the operation should be abandoned.
  bool tick();
  bool should_stop();
  void stop() { stopped_ = true; }
  void reject(const Rejection& rejection);
  void release_offer();

  Inbox& inbox_;
  const Inbox::SenderInfo from_;
  ByteStream& stream_;
  StreamPump<file_transfer::Receiver> pump_;
  const std::uint64_t stream_id_;
  file_transfer::Receiver core_;
  file_transfer::Offer offer_;
  std::optional<FileWriter> writer_;  // for the current offer
  Inbox::TransferKey key_;            // for the current offer
  ByteVector content_;                // link target or manifest
  Instant last_received_;
  Instant last_keepalive_;
  bool stopped_ = false;
};

}  // namespace ginnel::apps
