#include "apps/file_transfer/inbox.h"

#include "apps/file_transfer/incoming_stream.h"

namespace ginnel::apps {

void Inbox::serve(const SenderInfo& from, ByteStream& stream) {
  std::unique_lock lock(mutex_);
  if (full_ || !streams_.has_capacity(from.id)) {
    lock.unlock();
    return stream.reset();
  }
  streams_.add(from.id);
  const std::uint64_t stream_id = next_stream_++;
  lock.unlock();
  IncomingStream(*this, from, stream, stream_id).run();
  lock.lock();
  streams_.remove(from.id);
  changed_.notify_all();
}

bool Inbox::count_offer(const std::string& from) {
  const std::lock_guard lock(mutex_);
  return ++offers_[from] <= kOffersPerSenderMax;
}

void Inbox::mark_committed(const TransferKey& key, std::uint64_t transfer) {
  const std::lock_guard lock(mutex_);
  committed_[key] = transfer;
}

bool Inbox::is_committed(const TransferKey& key, std::uint64_t transfer) {
  const std::lock_guard lock(mutex_);
  const auto found = committed_.find(key);
  return found != committed_.end() && found->second == transfer;
}

void Inbox::mark_changed(const TransferKey& directory, std::uint64_t transfer) {
  const std::lock_guard lock(mutex_);
  changed_directories_[directory] = transfer;
}

bool Inbox::has_changed(const TransferKey& directory, std::uint64_t transfer) {
  const std::lock_guard lock(mutex_);
  const auto found = changed_directories_.find(directory);
  return found != changed_directories_.end() && found->second == transfer;
}

void Inbox::claim(const TransferKey& key, const Claim& claim) {
  const std::lock_guard lock(mutex_);
  const auto found = claims_.find(key);
  // Only the same transfer may take over a claim. A different transfer must wait for the partial
  // file's lock.
  if (found == claims_.end() || found->second.transfer == claim.transfer) claims_[key] = claim;
}

bool Inbox::is_superseded(const TransferKey& key, const Claim& claim) {
  const std::lock_guard lock(mutex_);
  const auto found = claims_.find(key);
  return found != claims_.end() && found->second.transfer == claim.transfer &&
         found->second.stream != claim.stream;
}

void Inbox::release(const TransferKey& key, const Claim& claim) {
  const std::lock_guard lock(mutex_);
  const auto found = claims_.find(key);
  if (found != claims_.end() && found->second.stream == claim.stream) claims_.erase(found);
}

bool Inbox::is_full() {
  const std::lock_guard lock(mutex_);
  return full_;
}

bool Inbox::is_closed() {
  const std::lock_guard lock(mutex_);
  return closed_;
}

Result<bool, file_transfer::Rejection> Inbox::commit(const RenameFn& rename,
                                                     const ReceivedFile& file) {
  const std::lock_guard lock(mutex_);
  if (full_) return false;
  const auto renamed = rename();
  if (!renamed) return Fail(renamed.error());
  ++files_;
  full_ = !on_file_(file) || files_ == limits_.files_max;
  if (full_) changed_.notify_all();
  return true;
}

bool Inbox::wait_full(Nanoseconds timeout) {
  std::unique_lock lock(mutex_);
  return changed_.wait_for(lock, timeout, [&] { return full_; });
}

void Inbox::close(Nanoseconds linger) {
  std::unique_lock lock(mutex_);
  full_ = true;
  changed_.wait_for(lock, linger, [&] { return streams_.total_usage() == 0; });
  closed_ = true;
  changed_.wait(lock, [&] { return streams_.total_usage() == 0; });
}

}  // namespace ginnel::apps
