#include "store/state_store.h"

#include <ginnel/remedy.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "base/assert.h"
#include "base/problem_ids.h"
#include "io/file.h"
#include "io/system_error.h"

namespace ginnel::store {
namespace {

constexpr std::string_view kHostFiles[] = {kHostJournalFile, kKillSwitchFile, kSavedScopeFile,
                                           kAssignedExitFile};
constexpr std::size_t kStateBytesMax = std::size_t{16} << 20;

bool is_key(std::string_view name) { return name.ends_with(".key"); }

Error directory_error(const std::filesystem::path& directory, int error_number) {
  const bool denied = error_number == EACCES || error_number == EPERM || error_number == EROFS;
  return {denied ? Errc::kPermission : Errc::kFile,
          directory.string() + ": " + io::errno_text(error_number),
          denied ? hints::kChangeUserOrDirectory : Remedy::kChangeDirectory};
}

Result<void, Error> remove_file(const std::filesystem::path& path) {
  io::wipe_file(path, kStateBytesMax);
  if (const int error_number = io::remove_file(path))
    return Fail(directory_error(path, error_number));
  return {};
}

}  // namespace

bool is_state_name(std::string_view name) {
  const auto allowed = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '.' || c == '_' || c == '-';
  };
  return !name.empty() && name.size() <= 64 && name.front() >= 'a' && name.front() <= 'z' &&
         std::ranges::all_of(name, allowed);
}

Result<StateStore, Error> StateStore::open(const std::filesystem::path& directory) {
  if (auto created = io::make_directory(directory, 0700); !created) return Fail(created.error());
  // Tolerate a read-only or failing disk.
  const int error_number = io::set_mode(directory, 0700);
  if (error_number != 0 && !io::is_disk_error(error_number))
    return Fail(directory_error(directory, error_number));
  return StateStore(directory);
}

StateStore StateStore::discarding(std::filesystem::path directory) {
  StateStore out(std::move(directory));
  out.is_discarding_ = true;
  return out;
}

Result<std::optional<ByteVector>, Error> StateStore::get(std::string_view name) const {
  if (is_discarding_) return std::optional<ByteVector>();
  return database().get(name);
}

Result<void, Error> StateStore::put(std::string_view name, ConstBytes bytes) const {
  if (is_discarding_) return {};
  return database().commit({{std::string(name), to_vector(bytes)}});
}

Result<std::optional<ByteVector>, Error> StateStore::read_file(std::string_view name) const {
  GINNEL_ASSERT(is_state_name(name));
  if (is_discarding_) return std::optional<ByteVector>();
  const auto path = directory_ / name;
  if (io::is_missing(path)) return std::optional<ByteVector>();
  auto bytes = io::read_file(path, {.bytes_max = kStateBytesMax, .secret = true});
  if (bytes) return std::optional(std::move(*bytes));
  Error error = bytes.error();
  if (error.code == Errc::kPermission) error.set_hint("run as the directory's owner, or with sudo");
  if (is_key(name) && error.code != Errc::kKeyFileMode) error.code = Errc::kKeyUnreadable;
  return Fail(error);
}

Result<void, Error> StateStore::write_file(std::string_view name, ConstBytes bytes) const {
  GINNEL_ASSERT(is_state_name(name));
  if (is_discarding_) return {};
  return io::write_file(directory_ / name, bytes, {.mode = 0600});
}

Result<void, Error> StateStore::erase(std::string_view name) const {
  GINNEL_ASSERT(is_state_name(name));
  return remove_file(directory_ / name);
}

Result<void, Error> StateStore::erase_except(
    std::initializer_list<std::string_view> preserved) const {
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(directory_, error)) {
    const std::string name = entry.path().filename().string();
    if (std::ranges::count(preserved, name) > 0 || std::ranges::count(kHostFiles, name) > 0)
      continue;
    if (entry.is_directory(error)) std::filesystem::remove_all(entry.path(), error);
    if (auto removed = remove_file(entry.path()); !removed) return removed;
  }
  return {};
}

Result<void, Error> StateStore::erase_all() const {
  if (auto erased = erase_except({}); !erased) return erased;
  for (const std::string_view name : kHostFiles)
    if (auto erased = erase(name); !erased) return erased;
  std::error_code error;
  std::filesystem::remove(directory_, error);
  if (error) return Fail(directory_error(directory_, error.default_error_condition().value()));
  return {};
}

}  // namespace ginnel::store
