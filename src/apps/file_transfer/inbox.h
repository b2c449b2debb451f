// The shared state of `recv`, which writes incoming files into one directory. Thread-safe.
//
//   Inbox inbox(std::move(directory), {.mask = 022, .files_max = 1}, on_file);
//   inbox.serve({"C0190…"}, stream);  // blocks until the stream ends
//   inbox.close(5s);                  // makes all serve() calls return
#pragma once
#include <condition_variable>
#include <map>
#include <mutex>
#include <string>

#include "apps/file_transfer/byte_stream.h"
#include "apps/file_transfer/protocol/wire.h"
#include "base/per_peer_quota.h"
#include "io/fd.h"

namespace ginnel::apps {

// A file or directory that has been fully received and renamed into place.
struct ReceivedFile {
  std::string from;        // sender's Id
  std::string path;        // relative to the destination
  std::uint64_t size = 0;  // recursive total for a directory
  crypto::Digest digest{};
  bool is_directory = false;
};

class Inbox {
 public:
  struct Limits {
    unsigned mask = 077;                          // umask
    std::uint64_t files_max = ~std::uint64_t{0};  // stop after this many
    bool replace = false;                         // allow senders to overwrite files
  };
  struct SenderInfo {
    std::string id;
    bool allowed = true;  // if false, all offers are rejected
  };
  // Calls are serialized. Returning false stops the inbox from accepting more.
  using OnFile = std::function<bool(const ReceivedFile&)>;
  // Excess streams are reset, and the sender retries.
  static constexpr std::size_t kStreamsMax = 64;
  // Keeps one node from locking out the others.
  static constexpr std::size_t kStreamsPerSenderMax = 16;
  // Offer limit per sender and run of `recv`. Keeps a sender from flooding the directory with empty
  // files.
  static constexpr std::uint64_t kOffersPerSenderMax = 1'000'000;

  Inbox(io::Fd directory, const Limits& limits, OnFile on_file)
      : directory_(std::move(directory)), limits_(limits), on_file_(std::move(on_file)) {}

  void serve(const SenderInfo& from, ByteStream& stream);

  // Waits up to `timeout` for the inbox to stop accepting files, and returns whether it has.
  bool wait_full(Nanoseconds timeout);
  // Stops accepting files, and resets any streams still open after `linger`.
  void close(Nanoseconds linger);

 private:
  friend class IncomingStream;
  // Identifies what a stream is transferring, so that a reconnecting sender can supersede its old
  // stream.
  struct TransferKey {
    std::string from, directory, name;
    friend auto operator<=>(const TransferKey&, const TransferKey&) = default;
  };
  struct Claim {
    std::uint64_t transfer = 0;
    std::uint64_t stream = 0;
  };

  using RenameFn = std::function<Result<void, file_transfer::Rejection>()>;

  // Returns false once the sender reaches kOffersPerSenderMax.
  bool count_offer(const std::string& from);
  void claim(const TransferKey& key, const Claim& claim);
  bool is_superseded(const TransferKey& key, const Claim& claim);
  void release(const TransferKey& key, const Claim& claim);
  bool is_full();
  bool is_closed();
  // Calls `rename` and reports the file. Returns false, doing neither, if the inbox is full.
  Result<bool, file_transfer::Rejection> commit(const RenameFn& rename, const ReceivedFile& file);
  // Records completed directories. A sender that missed the response will offer one again after its
  // staging directory is gone.
  void mark_committed(const TransferKey& key, std::uint64_t transfer);
  bool is_committed(const TransferKey& key, std::uint64_t transfer);
  // Records that a transfer modified an existing directory.
  void mark_changed(const TransferKey& directory, std::uint64_t transfer);
  bool has_changed(const TransferKey& directory, std::uint64_t transfer);

  const io::Fd directory_;
  const Limits limits_;
  const OnFile on_file_;
  std::mutex mutex_;  // guards the members below, and on_file_
  std::condition_variable changed_;
  std::uint64_t files_ = 0;
  std::uint64_t next_stream_ = 1;
  PerPeerQuota<std::string> streams_{{.total = kStreamsMax, .per_owner = kStreamsPerSenderMax}};
  std::map<std::string, std::uint64_t> offers_;  // by sender; bounded by the network size
  bool full_ = false;                            // accepting no more files
  bool closed_ = false;                          // all streams must end
  std::map<TransferKey, Claim> claims_;
  // The last transfer ID for each directory on disk.
  std::map<TransferKey, std::uint64_t> committed_;
  std::map<TransferKey, std::uint64_t> changed_directories_;
};

}  // namespace ginnel::apps
