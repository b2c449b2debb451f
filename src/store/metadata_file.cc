#include "store/metadata_file.h"

#include "io/blocking.h"
#include "io/clock.h"
#include "io/file.h"
#include "io/signals_blocked.h"

namespace ginnel::store {
namespace {

void complete_flushes(std::vector<MetadataFile::Done>& waiters, Result<void, Error> result) {
  if (!result) {
    result = Fail(Error{Errc::kFile,
                        "the write is in effect, but not saved: cannot " + result.error().text,
                        "fix the problem without restarting this member, which keeps trying"});
  }
  for (const auto& done : std::exchange(waiters, {})) done(result);
}

}  // namespace

MetadataFile::MetadataFile(const std::filesystem::path& directory, io::EventLoop& loop, Mode mode,
                           ErrorHandler on_error)
    : database_(directory / kMetadataFile),
      loop_(loop),
      mode_(mode),
      on_error_(std::move(on_error)),
      alarm_(loop.add_alarm([this] { handle_alarm(); })) {}

MetadataFile::~MetadataFile() {
  loop_.remove(alarm_);
  finish_commit();
  if (!pending_.empty()) (void)database_.commit(pending_);
}

Result<Records, Error> MetadataFile::load() {
  auto snapshot = database_.snapshot();
  if (!snapshot) return Fail(snapshot.error());
  const std::string path = database_.path().string();
  if (snapshot->is_malformed) {
    const int error = io::rename_file(path, path + ".damaged");
    on_error_(path + " is corrupt and was " +
              (error ? "ignored" : "renamed to " + path + ".damaged"));
  } else if (!snapshot->corrupt.empty()) {
    for (const std::string& name : snapshot->corrupt) stage(name, {});
    on_error_(path + ": ignoring corrupt entries: " + std::to_string(snapshot->corrupt.size()));
  }
  return std::move(snapshot->records);
}

void MetadataFile::stage(const std::string& name, ByteVector value) {
  pending_[name] = std::move(value);
  schedule(kBatchDelay);
}

void MetadataFile::flush(Done done) {
  waiters_.push_back(std::move(done));
  handle_alarm();
  if (mode_ == Mode::kInline) wait();
}

void MetadataFile::wait() {
  while (has_waiters()) {
    if (worker_.joinable()) worker_.join();
    handle_alarm();
  }
}

void MetadataFile::schedule(Nanoseconds delay) {
  if (!std::exchange(is_scheduled_, true)) loop_.set(alarm_, io::now() + delay);
}

void MetadataFile::handle_alarm() {
  is_scheduled_ = false;
  if (is_committing_) return schedule(has_waiters() ? kFlushPollInterval : kBatchDelay);
  if (!batch_.empty()) {
    finish_commit();
    complete_flushes(batch_waiters_, result_);
    if (!result_) {
      complete_flushes(waiters_, result_);
      schedule(kRetryInterval);
      if (!std::exchange(last_error_, result_.error()))
        on_error_("metadata is not saved: cannot " + last_error_->text);
      return;
    }
    last_error_.reset();
  }
  if (pending_.empty()) return complete_flushes(waiters_, {});
  start_commit();
  schedule(has_waiters() ? kFlushPollInterval : kBatchDelay);
}

void MetadataFile::start_commit() {
  batch_ = std::exchange(pending_, {});
  batch_waiters_ = std::exchange(waiters_, {});
  is_committing_ = true;
  const bool may_wait = mode_ == Mode::kThread && !last_error_;
  const auto commit = [this, may_wait] {
    result_ = database_.commit(batch_, may_wait ? Database::kBusyTimeoutMs : 0);
    is_committing_ = false;
  };
  if (mode_ == Mode::kInline) return commit();
  try {
    worker_ = io::thread_without_signals(commit);
  } catch (const std::system_error&) {
    const io::AllowBlocking last_resort;  // the process has reached its thread limit
    commit();
  }
}

void MetadataFile::finish_commit() {
  if (worker_.joinable()) worker_.join();
  if (!result_) pending_.merge(batch_);  // keeps the newer values
  batch_.clear();
}

}  // namespace ginnel::store
