#include "io/file.h"

#include <algorithm>
#include <cstring>

#include "io/blocking.h"
#include "io/entropy.h"
#include "io/system_error.h"
#include "io/windows/security.h"

namespace ginnel::io {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kChunkBytes = 16 << 20;
// Locks are mandatory, so the locked byte lies beyond the pid, which others read.
constexpr DWORD kLockOffset = 1 << 30;

Error file_error(int error_number, const char* operation, const fs::path& path) {
  return system_error(error_number, Errc::kFile, std::string(operation) + " " + path.string());
}

bool names_directory(const fs::path& path) {
  const DWORD attributes = ::GetFileAttributesW(path.c_str());
  return attributes != INVALID_FILE_ATTRIBUTES && (attributes & FILE_ATTRIBUTE_DIRECTORY) != 0;
}

// Virus scanners and indexers open new files briefly, during which they cannot be replaced or
// deleted. Retries for about `limit_ms`. Returns 0 or an errno value.
int retry_while_in_use(const auto& attempt, DWORD limit_ms = 500) {
  for (DWORD delay_ms = 1; !attempt(); delay_ms *= 2) {
    const DWORD error = ::GetLastError();
    const bool may_be_in_use = error == ERROR_SHARING_VIOLATION || error == ERROR_ACCESS_DENIED;
    if (!may_be_in_use || delay_ms > limit_ms) return last_errno();
    ::Sleep(delay_ms);
  }
  return 0;
}

struct OpenOptions {
  DWORD access = GENERIC_READ | GENERIC_WRITE;
  DWORD disposition = OPEN_EXISTING;
  DWORD flags = FILE_FLAG_OPEN_REPARSE_POINT;  // like O_NOFOLLOW
  DWORD sharing = FILE_SHARE_READ | FILE_SHARE_WRITE | FILE_SHARE_DELETE;
};

// A new file is private from the start, since access is checked only when a handle is opened. Sets
// errno on failure.
Fd open_file(const fs::path& path, const OpenOptions& options) {
  const LocalMemory descriptor = make_security_descriptor(0600);
  if (!descriptor) return {};
  SECURITY_ATTRIBUTES security{sizeof security, descriptor.get(), FALSE};
  HANDLE file = INVALID_HANDLE_VALUE;
  retry_while_in_use([&] {
    file = ::CreateFileW(path.c_str(), options.access, options.sharing, &security,
                         options.disposition, options.flags, nullptr);
    return file != INVALID_HANDLE_VALUE;
  });
  return Fd(HandleToLong(file));
}

// Fails on a file system that ignores access control lists.
Fd create_private(const fs::path& path) {
  Fd file = open_file(path, {.disposition = CREATE_NEW});
  if (!file || is_private(file)) return file;
  file.close();
  remove_file(path);
  errno = errno_from_native(ERROR_NO_SECURITY_ON_OBJECT);
  return {};
}

// Returns nullopt unless it is a regular file.
std::optional<std::size_t> regular_size(const Fd& file) {
  const HANDLE handle = to_handle(file.get());
  BY_HANDLE_FILE_INFORMATION info;
  if (::GetFileType(handle) != FILE_TYPE_DISK || !::GetFileInformationByHandle(handle, &info) ||
      (info.dwFileAttributes & FILE_ATTRIBUTE_DIRECTORY) != 0)
    return std::nullopt;
  return std::size_t{info.nFileSizeHigh} << 32 | info.nFileSizeLow;
}

// Returns 0 or an errno value.
int write_durably(const Fd& file, ConstBytes bytes,
                  const FileSyscalls& calls = default_syscalls()) {
  while (!bytes.empty()) {
    const std::ptrdiff_t written = calls.write(file.get(), bytes);
    if (written < 0) return errno;
    bytes = bytes.subspan(static_cast<std::size_t>(written));
  }
  return calls.sync(file.get()) == 0 ? 0 : errno;
}

OVERLAPPED lock_position() {
  OVERLAPPED position{};
  position.Offset = kLockOffset;
  return position;
}

}  // namespace

int FileSyscalls::make_temporary(char* name) const {
  constexpr std::size_t kSuffixLength = 6;
  const auto random = entropy();
  if (!random) {
    errno = EIO;
    return -1;
  }
  to_hex(std::as_bytes(std::span(*random)))
      .copy(name + std::strlen(name) - kSuffixLength, kSuffixLength);
  return create_private(name).release();
}

std::ptrdiff_t FileSyscalls::write(int fd, ConstBytes bytes) const {
  DWORD size = static_cast<DWORD>(std::min(bytes.size(), kChunkBytes));
  if (::WriteFile(to_handle(fd), bytes.data(), size, &size, nullptr)) return size;
  last_errno();
  return -1;
}

int FileSyscalls::sync(int fd) const {
  if (::FlushFileBuffers(to_handle(fd))) return 0;
  last_errno();
  return -1;
}

int FileSyscalls::rename(const char* from, const char* to) const {
  errno = rename_file(from, to);
  return errno == 0 ? 0 : -1;
}

const FileSyscalls& default_syscalls() {
  static const FileSyscalls calls{};
  return calls;
}

Result<void, Error> write_file(const fs::path& path, ConstBytes bytes,
                               const WriteOptions& options) {
  assert_may_block("writing a file");
  std::string temporary = path.string() + ".XXXXXX";
  const FileSyscalls& calls = options.calls;
  Fd file(calls.make_temporary(temporary.data()));
  if (!file) return Fail(file_error(errno, "write", path));
  int error_number = write_durably(file, bytes, calls);
  file.close();
  if (error_number == 0 && !is_private_mode(options.mode))
    error_number = set_mode(temporary, options.mode);
  if (error_number == 0 && calls.rename(temporary.c_str(), path.string().c_str()) != 0)
    error_number = errno;
  if (error_number == 0) return {};
  remove_file(temporary);
  return Fail(file_error(error_number, "write", path));
}

Result<ByteVector, Error> read_file(const fs::path& path, const ReadOptions& options) {
  const auto reject = [&](const std::string& reason) {
    return Fail(Error{Errc::kFile, "read " + path.string() + ": " + reason, {}});
  };
  const Fd file = open_file(path, {.access = GENERIC_READ, .flags = FILE_FLAG_BACKUP_SEMANTICS});
  if (!file) return Fail(file_error(errno, "read", path));
  const auto size = regular_size(file);
  if (!size) return reject("not a regular file");
  if (options.secret && !is_private(file)) {
    return Fail(Error{Errc::kKeyFileMode, path.string() + ": readable or writable by other users",
                      "remove their access in the file's security properties, or with icacls"});
  }
  if (*size > options.bytes_max)
    return reject("longer than " + std::to_string(options.bytes_max) + " bytes");
  ByteVector bytes(*size);
  for (Bytes rest = bytes; !rest.empty();) {
    DWORD count = static_cast<DWORD>(std::min(rest.size(), kChunkBytes));
    if (!::ReadFile(to_handle(file.get()), rest.data(), count, &count, nullptr))
      return Fail(file_error(last_errno(), "read", path));
    if (count == 0) return reject("truncated while it was read");
    rest = rest.subspan(count);
  }
  return bytes;
}

// Missing parents get the mode too, since a parent's entries can allow replacing its children.
Result<void, Error> make_directory(const fs::path& directory, FileMode mode) {
  if (directory.empty() || names_directory(directory)) return {};
  if (directory.has_relative_path()) (void)make_directory(directory.parent_path(), mode);
  const LocalMemory descriptor = make_security_descriptor(mode);
  if (!descriptor) return Fail(file_error(errno, "create directory", directory));
  SECURITY_ATTRIBUTES security{sizeof security, descriptor.get(), FALSE};
  if (::CreateDirectoryW(directory.c_str(), &security)) return {};
  const int error_number = last_errno();
  if (names_directory(directory)) return {};
  return Fail(file_error(error_number, "create directory", directory));
}

bool is_missing(const fs::path& path) {
  return ::GetFileAttributesW(path.c_str()) == INVALID_FILE_ATTRIBUTES && last_errno() == ENOENT;
}

void wipe_file(const fs::path& path, std::size_t bytes_max) {
  if (const Fd file = open_file(path, {}))
    write_durably(file, ByteVector(std::min(regular_size(file).value_or(0), bytes_max)));
}

Result<fs::path, Error> parse_path(const std::string& text) {
  if (::MultiByteToWideChar(CP_UTF8, MB_ERR_INVALID_CHARS, text.c_str(), -1, nullptr, 0) > 0)
    return fs::path(text);
  return Fail(
      Error{Errc::kUsage, "the path is not valid UTF-8", "convert it from the ANSI code page"});
}

int set_mode(const fs::path& path, FileMode mode) {
  const LocalMemory descriptor = make_security_descriptor(mode);
  if (!descriptor) return errno;
  const Fd file = open_file(path, {.access = READ_CONTROL, .flags = FILE_FLAG_BACKUP_SEMANTICS});
  if (!file) return errno;
  ACL* list = nullptr;
  BOOL is_present = FALSE;
  BOOL is_default = FALSE;
  if (!::GetSecurityDescriptorDacl(descriptor.get(), &is_present, &list, &is_default))
    return last_errno();
  const DWORD status =
      ::SetNamedSecurityInfoW(path.wstring().data(), SE_FILE_OBJECT,
                              DACL_SECURITY_INFORMATION | PROTECTED_DACL_SECURITY_INFORMATION,
                              nullptr, nullptr, list, nullptr);
  if (status != ERROR_SUCCESS) return errno_from_native(static_cast<int>(status));
  // That call also updates a directory's contents, but under Wine it keeps the inherited entries.
  if (!::SetFileSecurityW(path.c_str(), DACL_SECURITY_INFORMATION, descriptor.get()))
    return last_errno();
  // Another owner could change the list again.
  return !is_private_mode(mode) || is_private(file) ? 0 : EACCES;
}

int rename_file(const fs::path& from, const fs::path& to) {
  if (names_directory(to)) return EISDIR;
  constexpr DWORD kFlags = MOVEFILE_REPLACE_EXISTING | MOVEFILE_WRITE_THROUGH;
  constexpr DWORD kScanMs = 4000;  // `from` has usually just been written
  return retry_while_in_use([&] { return ::MoveFileExW(from.c_str(), to.c_str(), kFlags); },
                            kScanMs);
}

int remove_file(const fs::path& path) {
  const int error_number = retry_while_in_use([&] { return ::DeleteFileW(path.c_str()); });
  return error_number == ENOENT ? 0 : error_number;
}

int create_private_file(const fs::path& path, ConstBytes bytes) {
  const Fd file = create_private(path);
  if (!file) return errno;
  const int error_number = write_durably(file, bytes);
  if (error_number != 0) remove_file(path);
  return error_number;
}

// NTFS allocates the space when a file is extended.
int reserve_file(const fs::path& path, std::size_t bytes) {
  const Fd file = open_file(path, {.disposition = OPEN_ALWAYS});
  if (!file) return errno;
  const auto size = regular_size(file);
  if (!size) return EINVAL;
  if (*size >= bytes) return 0;
  const HANDLE handle = to_handle(file.get());
  const LARGE_INTEGER end{.QuadPart = static_cast<LONGLONG>(bytes)};
  return ::SetFilePointerEx(handle, end, nullptr, FILE_BEGIN) && ::SetEndOfFile(handle)
             ? 0
             : last_errno();
}

Result<LockFile, Error> LockFile::acquire(const fs::path& path) {
  constexpr DWORD kNoDeletion = FILE_SHARE_READ | FILE_SHARE_WRITE;
  Fd file = open_file(path, {.disposition = OPEN_ALWAYS, .sharing = kNoDeletion});
  if (!file && is_disk_error(errno))
    file = open_file(path, {.access = GENERIC_READ, .sharing = kNoDeletion});
  if (!file) return Fail(file_error(errno, "lock", path));
  const HANDLE handle = to_handle(file.get());
  OVERLAPPED position = lock_position();
  if (!::LockFileEx(handle, LOCKFILE_EXCLUSIVE_LOCK | LOCKFILE_FAIL_IMMEDIATELY, 0, 1, 0,
                    &position)) {
    if (::GetLastError() != ERROR_LOCK_VIOLATION)
      return Fail(file_error(last_errno(), "lock", path));
    const ByteVector pid = read_file(path, {.bytes_max = 16}).value_or(ByteVector());
    const std::string holder = pid.empty() ? "" : " (pid " + std::string(as_string_view(pid)) + ")";
    return Fail(
        Error{Errc::kAlreadyRunning, path.string() + ": a node is already running" + holder, {}});
  }
  // The pid is informational, so errors are ignored.
  default_syscalls().write(file.get(), bytes_of(std::to_string(::GetCurrentProcessId())));
  ::SetEndOfFile(handle);
  return LockFile(std::move(file));
}

void LockFile::unlock() const {
  OVERLAPPED position = lock_position();
  ::UnlockFileEx(to_handle(fd()), 0, 1, 0, &position);
}

}  // namespace ginnel::io
