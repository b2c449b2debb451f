#include "runtime/store/state_store.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "base/assert.h"
#include "io/fd.h"
#include "io/file.h"
#include "io/linux/disk.h"
#include "io/system_error.h"

namespace ginnel::store {
namespace {

constexpr std::size_t kStateBytesMax = std::size_t{16} << 20;

bool is_key(std::string_view name) { return name.ends_with(".key"); }

Error directory_error(const std::filesystem::path& directory, int error_number) {
  const bool denied = error_number == EACCES || error_number == EPERM || error_number == EROFS;
  return {denied ? Errc::kPermission : Errc::kFile,
          directory.string() + ": " + io::errno_text(error_number),
          denied ? "run with sudo, or choose another directory with --dir"
                 : "choose another directory with --dir"};
}

// Best effort: copy-on-write file systems may retain the old content.
void overwrite(const std::filesystem::path& path) {
  const io::Fd fd(::open(path.c_str(), O_WRONLY | O_CLOEXEC | O_NOFOLLOW));
  struct stat info{};
  if (!fd || ::fstat(fd.get(), &info) != 0 || !S_ISREG(info.st_mode)) return;
  const ByteVector zeros(
      std::min<std::size_t>(static_cast<std::size_t>(info.st_size), kStateBytesMax));
  if (::write(fd.get(), zeros.data(), zeros.size()) > 0) ::fsync(fd.get());
}

Result<void, Error> remove_file(const std::filesystem::path& path) {
  overwrite(path);
  if (::unlink(path.c_str()) == 0 || errno == ENOENT) return {};
  return Fail(directory_error(path, errno));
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
  if (::chmod(directory.c_str(), 0700) != 0 && !io::is_disk_error(errno))
    return Fail(directory_error(directory, errno));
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
  if (::access(path.c_str(), F_OK) != 0 && errno == ENOENT) return std::optional<ByteVector>();
  auto bytes = io::read_file(path, {.bytes_max = kStateBytesMax, .secret = true});
  if (bytes) return std::optional(std::move(*bytes));
  Error error = bytes.error();
  if (error.code == Errc::kPermission) error.hint = "run as the directory's owner, or with sudo";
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
    if (std::ranges::find(preserved, entry.path().filename().native()) != preserved.end()) continue;
    if (entry.is_directory(error)) std::filesystem::remove_all(entry.path(), error);
    if (auto removed = remove_file(entry.path()); !removed) return removed;
  }
  return {};
}

Result<void, Error> StateStore::erase_all() const {
  if (auto erased = erase_except({}); !erased) return erased;
  if (::rmdir(directory_.c_str()) != 0 && errno != ENOENT)
    return Fail(directory_error(directory_, errno));
  return {};
}

}  // namespace ginnel::store
