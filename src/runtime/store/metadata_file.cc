#include "runtime/store/metadata_file.h"

#include "io/clock.h"
#include "io/signals_blocked.h"

namespace ginnel::store {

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
    std::error_code error;
    std::filesystem::rename(path, path + ".damaged", error);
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

void MetadataFile::schedule(Nanoseconds delay) {
  if (!std::exchange(is_scheduled_, true)) loop_.set(alarm_, io::now() + delay);
}

void MetadataFile::handle_alarm() {
  is_scheduled_ = false;
  if (is_committing_) return schedule(kBatchDelay);
  if (!batch_.empty()) {
    finish_commit();
    if (!result_) {
      schedule(kRetryInterval);
      if (!std::exchange(last_error_, result_.error()))
        on_error_("metadata is not saved: cannot " + last_error_->text);
      return;
    }
    last_error_.reset();
  }
  if (pending_.empty()) return;
  start_commit();
  schedule(kBatchDelay);
}

void MetadataFile::start_commit() {
  batch_ = std::exchange(pending_, {});
  is_committing_ = true;
  const auto commit = [this] {
    result_ = database_.commit(batch_, mode_ == Mode::kThread ? Database::kBusyTimeoutMs : 0);
    is_committing_ = false;
  };
  if (mode_ == Mode::kInline) return commit();
  try {
    worker_ = io::thread_without_signals(commit);
  } catch (const std::system_error&) {
    commit();  // the process has reached its thread limit
  }
}

void MetadataFile::finish_commit() {
  if (worker_.joinable()) worker_.join();
  if (!result_) pending_.merge(batch_);  // keeps the newer values
  batch_.clear();
}

}  // namespace ginnel::store
