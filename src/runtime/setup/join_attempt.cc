#include "runtime/setup/join_attempt.h"

#include <unistd.h>

#include "io/file.h"
#include "runtime/config_file.h"

namespace ginnel::runtime {
namespace {

using identity::StateStore;

void add_missing_folders(std::filesystem::path folder, std::vector<std::filesystem::path>& out) {
  std::error_code ignored;
  for (; !folder.empty() && !std::filesystem::exists(folder, ignored);
       folder = folder.parent_path()) {
    out.push_back(folder);
  }
}

// Only a write shows whether the file can be replaced. It may be a mount of its own, as in a
// container, or its disk may be full. Afterwards it has the same text, or does not exist, as
// before.
Result<void, Error> try_to_write(const std::filesystem::path& file, const std::string& before,
                                 const std::string& after) {
  std::error_code ignored;
  const bool exists = std::filesystem::exists(file, ignored);
  if (exists && before == after) return {};
  auto written = write_config_text(file, exists ? before : after);
  if (!exists) ::unlink(file.c_str());
  if (written || !exists) return written;
  Error error = written.error();
  error.hint = "make it writable, or write node.name and network.hubs into it yourself";
  return Fail(std::move(error));
}

}  // namespace

JoinAttempt::JoinAttempt(identity::Places places) : places_(std::move(places)) {
  add_missing_folders(places_.state, new_folders_);
  add_missing_folders(places_.config_file.parent_path(), new_folders_);
}

Result<JoinAttempt, Error> JoinAttempt::begin(const identity::Places& places,
                                              const identity::Identity& identity,
                                              const NodeFolder& before,
                                              const std::string& config_text) {
  JoinAttempt out(places);
  if (auto written = out.write(identity, before, config_text); !written) {
    out.undo();
    return Fail(written.error());
  }
  return out;
}

Result<void, Error> JoinAttempt::write(const identity::Identity& identity, const NodeFolder& before,
                                       const std::string& config_text) {
  auto made = io::make_folder(places_.config_file.parent_path(), 0700);
  if (!made) return made;
  const auto store = StateStore::open(places_.state);
  if (!store) return Fail(store.error());
  has_new_keys_ = !identity::load_join_keys(*store);
  // Also earlier keys are written, because this shows whether the disk takes them.
  if (auto saved = identity::save_join_keys(*store, identity); !saved) return saved;
  return try_to_write(places_.config_file, before.text, config_text);
}

void JoinAttempt::undo() const {
  if (has_new_keys_) return undo_with_earlier_keys();
  remove_new_folders();
}

void JoinAttempt::undo_with_earlier_keys() const {
  std::error_code ignored;
  if (std::filesystem::exists(places_.state, ignored)) {
    if (const auto store = StateStore::open(places_.state)) identity::erase_join_keys(*store);
  }
  remove_new_folders();
}

// rmdir() removes only empty folders.
void JoinAttempt::remove_new_folders() const {
  for (const auto& folder : new_folders_) ::rmdir(folder.c_str());
}

}  // namespace ginnel::runtime
