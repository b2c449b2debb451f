#include "apps/file_transfer/incoming_stream.h"

#include <chrono>
#include <future>

#include "apps/file_transfer/file_hash.h"
#include "apps/file_transfer/protocol/path_rules.h"
#include "io/clock.h"

namespace ginnel::apps {
namespace {

using namespace std::chrono_literals;
using file_transfer::Kind;
using file_transfer::RejectCode;

// How often an idle stream checks whether it should stop.
constexpr Nanoseconds kPollPeriod = 200ms;
// Well below the sender's timeout.
constexpr Nanoseconds kKeepalivePeriod = 1s;
// This timeout is long because a resuming sender is silent while it hashes the data it already
// sent.
constexpr Nanoseconds kSenderIdleTimeout = 15min;

}  // namespace

void IncomingStream::run() {
  last_received_ = io::now();
  while (!stopped_) {
    const PumpResult result = pump_.step(core_);
    if (pump_.received_data()) last_received_ = io::now();
    if (io::now() - last_received_ > kSenderIdleTimeout) break;
    if (result == PumpResult::kEof) stream_.finish();
    if (result == PumpResult::kBroken || result == PumpResult::kProtocolError ||
        result == PumpResult::kEof)
      break;
    if (!tick()) break;
    while (auto event = stopped_ ? std::nullopt : core_.poll_event())
      std::visit([&](auto& one) { on(one); }, *event);
    if (result == PumpResult::kIdle) stream_.wait(kPollPeriod);
  }
  release_offer();
  stream_.reset();
}

bool IncomingStream::should_stop() {
  const bool superseded = writer_ && inbox_.is_superseded(key_, {offer_.transfer, stream_id_});
  return inbox_.is_closed() || superseded;
}

void IncomingStream::release_offer() {
  if (writer_) inbox_.release(key_, {offer_.transfer, stream_id_});
  writer_.reset();
}

void IncomingStream::reject(const Rejection& rejection) {
  core_.reject(rejection);
  release_offer();
}

bool IncomingStream::tick() {
  if (should_stop()) return false;
  const Instant now = io::now();
  if (now - last_keepalive_ < kKeepalivePeriod) return true;
  last_keepalive_ = now;
  core_.send_keepalive();
  return pump_.step(core_) != PumpResult::kBroken;
}

void IncomingStream::on(file_transfer::Receiver::Offered& offered) {
  release_offer();
  if (inbox_.is_full()) return stop();
  offer_ = std::move(offered.offer);
  last_keepalive_ = {};  // send a keepalive right away
  if (!from_.allowed) return reject({RejectCode::kSender, "not in the receiver's --allow list"});
  if (!inbox_.count_offer(from_.id)) {
    return reject({RejectCode::kDenied,
                   "the receiver's limit of " + std::to_string(Inbox::kOffersPerSenderMax) +
                       " files per sender was reached; restart recv to reset it"});
  }
  auto writer = FileWriter::create(
      inbox_.directory_, offer_,
      {.mask = inbox_.limits_.mask, .replace = inbox_.limits_.replace, .sender = from_.id});
  if (!writer) return reject(writer.error());
  writer_ = *std::move(writer);
  key_ = {from_.id, offer_.directory, offer_.tree + "/" + offer_.name};
  inbox_.claim(key_, {offer_.transfer, stream_id_});
  // A directory's manifest arrives after its contents, so the directory always exists by now.
  if (offer_.kind != Kind::kDirectory && !compare_existing()) return;
  if (offer_.kind != Kind::kFile) return core_.accept(0, crypto::Sha256());
  // Compare again after waiting, since the lock's previous holder may have created the file.
  if (!wait_for_part() || !compare_existing()) return;
  propose_resume();
}

// Handles an existing entry with the same name. Identical content is never resent or replaced.
bool IncomingStream::compare_existing() {
  const auto existing = writer_->existing();
  if (existing == FileWriter::Existing::kNone) return true;
  if (offer_.kind == Kind::kTree && writer_->merges()) return true;
  if (existing == FileWriter::Existing::kSameSize && !offer_.replace) {
    compare_content();
    return false;
  }
  if (writer_->may_replace(existing)) return true;
  writer_->close_part();
  if (existing == FileWriter::Existing::kDirectory) {
    reject({RejectCode::kExists, "a directory has this name"});
  } else if (writer_->merges()) {
    reject({RejectCode::kExists, "the content differs, and recv is running without --replace"});
  } else if (offer_.replace) {
    reject({RejectCode::kDenied, "the name is in use, and recv is running without --replace"});
  } else {
    reject({RejectCode::kExists, "the name is in use"});
  }
  return false;
}

void IncomingStream::compare_content() {
  const auto hash = writer_->hash_existing([&] { return tick(); });
  if (should_stop()) return stop();
  writer_->close_part();
  if (!hash) return reject({RejectCode::kExists, "the existing file cannot be read"});
  core_.report_existing(hash->digest());
  release_offer();
}

bool IncomingStream::wait_for_part() {
  for (;;) {
    const auto part = writer_->lock_part();
    if (!part) {
      reject(part.error());
      return false;
    }
    if (*part == FileWriter::PartLock::kAcquired) return true;
    if (!tick()) {
      stop();
      return false;
    }
    stream_.wait(kPollPeriod);
  }
}

void IncomingStream::propose_resume() {
  const std::uint64_t size = std::min(writer_->part_size(), offer_.size);
  auto hash = hash_file_prefix(writer_->part(), size, [&] { return tick(); });
  if (should_stop()) return stop();
  if (auto no_space = writer_->check_space_from(hash ? size : 0)) {
    writer_->close_part();
    return reject(*no_space);
  }
  // Start from 0 if the partial file is unreadable.
  if (!hash) return core_.accept(0, crypto::Sha256());
  core_.accept(size, *std::move(hash));
}

void IncomingStream::on(file_transfer::Receiver::Started& started) {
  content_.clear();
  if (offer_.kind != Kind::kFile) return;
  if (const auto truncated = writer_->truncate(started.offset); !truncated)
    reject(truncated.error());
}

void IncomingStream::on(file_transfer::Receiver::Content& content) {
  if (offer_.kind != Kind::kFile) {
    content_.insert(content_.end(), content.bytes.begin(), content.bytes.end());
  } else if (const auto wrote = writer_->write(content.bytes); !wrote) {
    return reject(wrote.error());
  }
  core_.on_written();
}

void IncomingStream::on(file_transfer::Receiver::Complete& complete) {
  core_.send_keepalive();
  (void)pump_.step(core_);
  const auto committed = this->complete(complete.digest);
  if (!committed) return reject(committed.error());
  if (!*committed) return stop();
  if (writer_->merges() && writer_->has_changed()) inbox_.mark_changed(tree_key(), offer_.transfer);
  core_.done();
  release_offer();
}

Result<bool, IncomingStream::Rejection> IncomingStream::complete(const crypto::Digest& digest) {
  Result<void, Rejection> done;
  switch (offer_.kind) {
    case Kind::kFile: return commit_file(digest);
    case Kind::kLink: done = writer_->make_link(as_string_view(content_)); break;
    case Kind::kDirectory:
      if (!writer_->is_in_tree()) return complete_tree(digest);
      done = writer_->complete_directory(content_);
      break;
    case Kind::kTree: break;
  }
  if (!done) return Fail(done.error());
  return true;
}

// The top-level directory that the current offer belongs to.
Inbox::TransferKey IncomingStream::tree_key() const {
  const auto names =
      file_transfer::split_relative_path(offer_.tree).value_or(std::vector<std::string>());
  return {from_.id, offer_.directory, "/" + (names.empty() ? offer_.name : names.front())};
}

// Idempotent, since a sender that missed the response offers the directory again.
Result<bool, IncomingStream::Rejection> IncomingStream::complete_tree(
    const crypto::Digest& digest) {
  if (inbox_.is_committed(key_, offer_.transfer)) return true;
  if (const auto done = writer_->complete_directory(content_); !done) return Fail(done.error());
  const bool merges = writer_->merges();
  // As with files, an unchanged directory is not reported.
  if (merges && !inbox_.has_changed(key_, offer_.transfer)) return true;
  // syncfs() can take a long time, so keep sending keepalives.
  auto flushed = std::async(std::launch::async, [&] { return writer_->flush_tree(); });
  while (flushed.wait_for(kPollPeriod) != std::future_status::ready) (void)tick();
  if (const auto done = flushed.get(); !done) return Fail(done.error());
  std::uint64_t size = 0;
  const auto entries = file_transfer::parse_manifest(content_);
  for (const file_transfer::ManifestEntry& entry : *entries) size += entry.size;
  const ReceivedFile directory{from_.id, writer_->path(), size, digest, true};
  const auto rename = [&] { return merges ? Result<void, Rejection>() : writer_->commit_tree(); };
  auto committed = inbox_.commit(rename, directory);
  if (committed && *committed) inbox_.mark_committed(key_, offer_.transfer);
  return committed;
}

Result<bool, IncomingStream::Rejection> IncomingStream::commit_file(const crypto::Digest& digest) {
  if (const auto flushed = writer_->flush(); !flushed) return Fail(flushed.error());
  if (writer_->is_in_tree()) {
    if (const auto renamed = writer_->commit(); !renamed) return Fail(renamed.error());
    return true;
  }
  const ReceivedFile file{from_.id, writer_->path(), offer_.size, digest};
  auto committed = inbox_.commit([&] { return writer_->commit(); }, file);
  if (committed || committed.error().code != RejectCode::kExists) return committed;
  // Another program created the file first, which is fine if the content matches.
  const bool same_size = writer_->existing() == FileWriter::Existing::kSameSize;
  const auto hash = same_size ? writer_->hash_existing([&] { return tick(); }) : std::nullopt;
  if (!hash || hash->digest() != digest) return committed;
  writer_->remove_part();
  return true;
}

void IncomingStream::on(file_transfer::Receiver::ChecksumFailed&) {
  writer_->remove_part();
  release_offer();
}

}  // namespace ginnel::apps
