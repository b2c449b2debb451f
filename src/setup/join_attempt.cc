#include "setup/join_attempt.h"

#include "config/config_file.h"
#include "io/file.h"

namespace ginnel::setup {
namespace {

using store::StateStore;

void add_missing_directories(std::filesystem::path directory,
                             std::vector<std::filesystem::path>& out) {
  std::error_code ignored;
  for (; directory.has_relative_path() && !std::filesystem::exists(directory, ignored);
       directory = directory.parent_path()) {
    out.push_back(directory);
  }
}

// Performs a real write, since the file may be a bind mount or the disk may be full. Leaves the
// content unchanged.
Result<void, Error> check_writable(const std::filesystem::path& file, const std::string& existing,
                                   const std::string& updated) {
  std::error_code ignored;
  const bool exists = std::filesystem::exists(file, ignored);
  if (exists && existing == updated) return {};
  auto written = config::write_config_text(file, exists ? existing : updated);
  if (!exists) io::remove_file(file);
  if (written || !exists) return written;
  Error error = written.error();
  error.set_hint("make the file writable, or set node.name and network.hubs in it manually");
  return Fail(std::move(error));
}

}  // namespace

JoinAttempt::JoinAttempt(store::StatePaths paths) : paths_(std::move(paths)) {
  add_missing_directories(paths_.state, created_directories_);
  add_missing_directories(paths_.config_file.parent_path(), created_directories_);
}

Result<JoinAttempt, Error> JoinAttempt::begin(const store::StatePaths& paths,
                                              const store::Identity& identity,
                                              const NodeDirectory& existing,
                                              const std::string& config_text) {
  JoinAttempt out(paths);
  if (auto written = out.write(identity, existing, config_text); !written) {
    out.roll_back();
    return Fail(written.error());
  }
  return out;
}

Result<void, Error> JoinAttempt::write(const store::Identity& identity,
                                       const NodeDirectory& existing,
                                       const std::string& config_text) {
  auto created = io::make_directory(paths_.config_file.parent_path(), 0700);
  if (!created) return created;
  const auto store = StateStore::open(paths_.state);
  if (!store) return Fail(store.error());
  has_new_keys_ = !store::load_join_keys(*store);
  // Rewrite existing keys too, to check that the disk is writable.
  if (auto saved = store::save_join_keys(*store, identity); !saved) return saved;
  return check_writable(paths_.config_file, existing.text, config_text);
}

void JoinAttempt::roll_back() const {
  if (has_new_keys_) return roll_back_and_erase_keys();
  remove_created_directories();
}

void JoinAttempt::roll_back_and_erase_keys() const {
  std::error_code ignored;
  if (std::filesystem::exists(paths_.state, ignored)) {
    if (const auto store = StateStore::open(paths_.state)) store::erase_join_keys(*store);
  }
  remove_created_directories();
}

// Only removes empty directories.
void JoinAttempt::remove_created_directories() const {
  std::error_code ignored;
  for (const auto& directory : created_directories_) {
    if (std::filesystem::is_directory(directory, ignored))
      std::filesystem::remove(directory, ignored);
  }
}

}  // namespace ginnel::setup
