#include "apps/file_transfer/file_writer.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>

#include "apps/file_transfer/disk_space.h"
#include "apps/file_transfer/file_hash.h"
#include "apps/file_transfer/protocol/path_rules.h"

namespace ginnel::apps {
namespace {

using file_transfer::RejectCode;
using file_transfer::Rejection;

// Start writeback at this interval, to keep the final sync short.
constexpr std::uint64_t kWriteBehindBytes = std::uint64_t{8} << 20;
constexpr mode_t kDirectoryMode = 0777;
// Directories stay fully accessible to their owner, whatever the sender's mode.
constexpr mode_t kOwnerMode = 0700;
// Marks an incomplete directory created during a merge. The mode is unusual enough for a later
// transfer to recognize it.
constexpr mode_t kUnfinishedMode = S_ISVTX | 0700;

bool has_directory(const io::Fd& parent, const std::string& name) {
  struct stat status{};
  return ::fstatat(parent.get(), name.c_str(), &status, AT_SYMLINK_NOFOLLOW) == 0 &&
         S_ISDIR(status.st_mode);
}

Rejection new_dotfile_rejection() {
  return {RejectCode::kDenied, "adding dotfiles to an existing directory requires recv --replace"};
}

Rejection name_in_use() { return {RejectCode::kExists, "the name is in use"}; }

}  // namespace

// A directory transfer starts with a kTree offer and ends with a kDirectory offer, which commits
// it.
Result<FileWriter, Rejection> FileWriter::create(const io::Fd& dir,
                                                 const file_transfer::Offer& offer,
                                                 const Policy& policy) {
  const auto names = file_transfer::split_relative_path(offer.directory);
  if (!names) return Fail(Rejection{RejectCode::kDenied, "invalid destination path"});
  io::Fd directory(::openat(dir.get(), ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!directory) return Fail(errno_rejection(errno, "destination directory"));
  for (const std::string& name : *names) {
    auto next = open_directory(directory, name, kDirectoryMode & ~policy.mask);
    if (!next) return Fail(next.error());
    directory = *std::move(next);
  }
  // Files are checked later, once the resume offset is known.
  if (offer.kind != file_transfer::Kind::kFile) {
    if (auto no_space = check_disk_space(directory, 0)) return Fail(*std::move(no_space));
  }
  if (!offer.tree.empty()) return create_in_tree(std::move(directory), offer, policy);
  FileWriter out(std::move(directory), offer, policy);
  if (offer.kind == file_transfer::Kind::kFile) return out;
  out.tree_part_ = file_transfer::tree_part_name(offer.name, policy.sender);
  const bool is_first_offer = offer.kind == file_transfer::Kind::kTree;
  out.merges_ = has_directory(out.directory_, offer.name) &&
                (is_first_offer || !has_directory(out.directory_, out.tree_part_));
  // Discard any staging directory left from before the real one existed.
  if (out.merges_) remove_entry(out.directory_.get(), out.tree_part_);
  return out;
}

Result<FileWriter, Rejection> FileWriter::create_in_tree(io::Fd directory,
                                                         const file_transfer::Offer& offer,
                                                         const Policy& policy) {
  auto names = file_transfer::split_relative_path(offer.tree).value_or(std::vector<std::string>());
  if (names.empty()) return Fail(Rejection{RejectCode::kDenied, "invalid directory path"});
  const std::string part = file_transfer::tree_part_name(names.front(), policy.sender);
  const bool merges = !has_directory(directory, part) && has_directory(directory, names.front());
  if (!merges) names.front() = part;
  // Dotfiles in an existing directory can execute code (.git/hooks), so new ones require --replace.
  const bool protect_dotfiles = merges && !policy.replace;
  bool hidden = false;
  for (const std::string& name : names) {
    hidden = hidden || name.starts_with('.');
    if (protect_dotfiles && hidden && !has_directory(directory, name))
      return Fail(new_dotfile_rejection());
    auto next = merges ? open_directory(directory, name, kUnfinishedMode)
                       : open_staging_directory(directory, name);
    if (!next) return Fail(next.error());
    directory = *std::move(next);
  }
  FileWriter out(std::move(directory), offer, policy);
  out.merges_ = merges;
  out.may_replace_ = !merges || policy.replace;
  hidden = hidden || offer.name.starts_with('.');
  if (protect_dotfiles && hidden && out.existing() == Existing::kNone)
    return Fail(new_dotfile_rejection());
  return out;
}

FileWriter::Existing FileWriter::existing() const {
  struct stat status{};
  if (::fstatat(directory_.get(), offer_.name.c_str(), &status, AT_SYMLINK_NOFOLLOW) != 0)
    return errno == ENOENT ? Existing::kNone : Existing::kOther;
  if (S_ISDIR(status.st_mode)) return Existing::kDirectory;
  const bool is_link = offer_.kind == file_transfer::Kind::kLink;
  const bool same = (is_link ? S_ISLNK(status.st_mode) : S_ISREG(status.st_mode)) &&
                    static_cast<std::uint64_t>(status.st_size) == offer_.size;
  return same ? Existing::kSameSize : Existing::kOther;
}

// Only directories staged by an earlier, interrupted transfer may be replaced.
bool FileWriter::may_replace(Existing existing) const {
  return may_replace_ && (existing != Existing::kDirectory || (is_in_tree() && !merges_));
}

std::optional<crypto::Sha256> FileWriter::hash_existing(const std::function<bool()>& tick) const {
  const char* const name = offer_.name.c_str();
  if (offer_.kind == file_transfer::Kind::kLink) {
    std::array<char, file_transfer::kLinkBytesMax> content;
    const ssize_t size = ::readlinkat(directory_.get(), name, content.data(), content.size());
    if (size < 0) return std::nullopt;
    const std::string_view text(content.data(), static_cast<std::size_t>(size));
    return crypto::Sha256().update(bytes_of(text));
  }
  const io::Fd file(
      ::openat(directory_.get(), name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
  return file ? hash_file_prefix(file.get(), offer_.size, tick) : std::nullopt;
}

// Checks that the partial file's name still refers to the file that we opened. The lock's previous
// holder may have renamed or removed it.
bool FileWriter::part_is_ours() const {
  struct stat opened{};
  struct stat named{};
  const std::string name = file_transfer::part_name(offer_.name);
  return ::fstat(part_.get(), &opened) == 0 &&
         ::fstatat(directory_.get(), name.c_str(), &named, AT_SYMLINK_NOFOLLOW) == 0 &&
         opened.st_ino == named.st_ino && opened.st_dev == named.st_dev;
}

Result<FileWriter::PartLock, Rejection> FileWriter::lock_part() {
  const std::string name = file_transfer::part_name(offer_.name);
  part_ = io::Fd(::openat(directory_.get(), name.c_str(),
                          O_RDWR | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0600));
  if (!part_ && errno == ELOOP)
    return Fail(Rejection{RejectCode::kDenied, "the partial file is a symbolic link"});
  struct stat status{};
  if (!part_ || ::fstat(part_.get(), &status) != 0)
    return Fail(errno_rejection(errno, "\"" + name + "\""));
  // Reject hard links, because writing through one would modify another file.
  if (!S_ISREG(status.st_mode) || status.st_nlink > 1)
    return Fail(
        Rejection{RejectCode::kDenied, "the partial file is hard-linked or not a regular file"});
  if (::flock(part_.get(), LOCK_EX | LOCK_NB) == 0 && part_is_ours()) return PartLock::kAcquired;
  part_.close();
  return PartLock::kBusy;
}

std::optional<Rejection> FileWriter::check_space_from(std::uint64_t offset) const {
  return check_disk_space(directory_, offer_.size - offset);
}

std::uint64_t FileWriter::part_size() const {
  struct stat status{};
  return ::fstat(part_.get(), &status) == 0 ? static_cast<std::uint64_t>(status.st_size) : 0;
}

Result<void, Rejection> FileWriter::truncate(std::uint64_t offset) {
  if (::ftruncate(part_.get(), static_cast<off_t>(offset)) != 0)
    return Fail(errno_rejection(errno, path()));
  write_offset_ = flushed_ = offset;
  return {};
}

Result<void, Rejection> FileWriter::write(ConstBytes bytes) {
  while (!bytes.empty()) {
    const ssize_t wrote =
        ::pwrite(part_.get(), bytes.data(), bytes.size(), static_cast<off_t>(write_offset_));
    if (wrote < 0 && errno == EINTR) continue;
    if (wrote < 0) return Fail(errno_rejection(errno, path()));
    bytes = bytes.subspan(static_cast<std::size_t>(wrote));
    write_offset_ += static_cast<std::uint64_t>(wrote);
  }
  if (write_offset_ - flushed_ >= kWriteBehindBytes) {
    // Check the free space again, because other programs may have filled the disk since the file
    // was offered.
    if (auto no_space = check_space_from(write_offset_)) return Fail(*std::move(no_space));
    ::sync_file_range(part_.get(), static_cast<off_t>(flushed_),
                      static_cast<off_t>(write_offset_ - flushed_), SYNC_FILE_RANGE_WRITE);
    flushed_ = write_offset_;
  }
  return {};
}

// New files in a directory transfer are synced together at the end.
Result<void, Rejection> FileWriter::flush() {
  const bool defer_sync = is_in_tree() && existing() == Existing::kNone;
  const bool done = ::fchmod(part_.get(), static_cast<mode_t>(mode_)) == 0 &&
                    (defer_sync || ::fdatasync(part_.get()) == 0);
  if (!done) return Fail(errno_rejection(errno, path()));
  return {};
}

Result<void, Rejection> FileWriter::commit() {
  const std::string part = file_transfer::part_name(offer_.name);
  const char* const name = offer_.name.c_str();
  if (!part_is_ours())
    return Fail(Rejection{RejectCode::kFile, "the partial file was removed during the transfer"});
  // An earlier transfer may have staged a directory with this name.
  if (existing() == Existing::kDirectory && may_replace(Existing::kDirectory))
    remove_entry(directory_.get(), offer_.name);
  const int renamed =
      may_replace_
          ? ::renameat(directory_.get(), part.c_str(), directory_.get(), name)
          : ::renameat2(directory_.get(), part.c_str(), directory_.get(), name, RENAME_NOREPLACE);
  if (renamed == 0) {
    has_changed_ = true;
    // Best effort: at worst, a power failure reverts to the partial file.
    if (!is_in_tree()) (void)::fsync(directory_.get());
    return {};
  }
  if (errno == EEXIST || errno == EISDIR) return Fail(name_in_use());
  // The filesystem lacks RENAME_NOREPLACE, so emulate it with link and unlink.
  if (errno != EINVAL) return Fail(errno_rejection(errno, path()));
  if (::linkat(directory_.get(), part.c_str(), directory_.get(), name, 0) != 0) {
    return Fail(errno == EEXIST ? name_in_use() : errno_rejection(errno, path()));
  }
  ::unlinkat(directory_.get(), part.c_str(), 0);
  has_changed_ = true;
  return {};
}

void FileWriter::remove_part() {
  if (part_is_ours())
    ::unlinkat(directory_.get(), file_transfer::part_name(offer_.name).c_str(), 0);
}

void FileWriter::close_part() {
  if (part_ && part_size() == 0) remove_part();
  part_.close();
}

Result<void, Rejection> FileWriter::make_link(std::string_view content) {
  if (!file_transfer::is_contained_link(content, offer_.tree))
    return Fail(Rejection{RejectCode::kDenied,
                          "the symbolic link points outside the transferred directory"});
  const Existing current = existing();
  if (current != Existing::kNone && !may_replace(current)) return Fail(name_in_use());
  has_changed_ = true;
  if (!remove_entry(directory_.get(), offer_.name) ||
      ::symlinkat(std::string(content).c_str(), directory_.get(), offer_.name.c_str()) != 0) {
    return Fail(errno_rejection(errno, path()));
  }
  return {};
}

Result<void, Rejection> FileWriter::complete_directory(ConstBytes manifest) {
  const auto entries = file_transfer::parse_manifest(manifest);
  if (!entries) return Fail(Rejection{RejectCode::kDenied, "malformed directory manifest"});
  if (merges_) {
    const auto target = open_directory(directory_, offer_.name, kUnfinishedMode);
    return target ? apply_final_mode(*target) : Fail(target.error());
  }
  const auto directory =
      open_staging_directory(directory_, tree_part_.empty() ? offer_.name : tree_part_);
  if (!directory) return Fail(directory.error());
  if (!prune_to_manifest(*directory, *entries)) {
    return Fail(Rejection{RejectCode::kFile, "a previously received file is missing"});
  }
  if (::fchmod(directory->get(), static_cast<mode_t>(mode_) | kOwnerMode) != 0)
    return Fail(errno_rejection(errno, path()));
  return {};
}

Result<void, Rejection> FileWriter::apply_final_mode(const io::Fd& directory) {
  struct stat status{};
  if (::fstat(directory.get(), &status) != 0) return Fail(errno_rejection(errno, path()));
  if ((status.st_mode & 07777) != kUnfinishedMode) return {};
  has_changed_ = true;
  if (::fchmod(directory.get(), static_cast<mode_t>(mode_) | kOwnerMode) != 0)
    return Fail(errno_rejection(errno, path()));
  return {};
}

Result<void, Rejection> FileWriter::flush_tree() const {
  if (::syncfs(directory_.get()) != 0) return Fail(errno_rejection(errno, path()));
  return {};
}

Result<void, Rejection> FileWriter::commit_tree() {
  const char* const part = tree_part_.c_str();
  const char* const name = offer_.name.c_str();
  if (::renameat2(directory_.get(), part, directory_.get(), name, RENAME_NOREPLACE) == 0) {
    (void)::fsync(directory_.get());
    return {};
  }
  if (errno != EEXIST) return Fail(errno_rejection(errno, path()));
  // Do not replace a directory created during the transfer. Sending again merges into it.
  if (!may_replace(existing())) return Fail(name_in_use());
  // Atomically swap the old file with the new directory.
  if (::renameat2(directory_.get(), part, directory_.get(), name, RENAME_EXCHANGE) != 0)
    return Fail(errno_rejection(errno, path()));
  (void)::fsync(directory_.get());
  remove_entry(directory_.get(), tree_part_);
  return {};
}

std::string FileWriter::path() const {
  std::string out;
  for (const std::string& relative : {offer_.directory, offer_.tree}) {
    const auto names = file_transfer::split_relative_path(relative);  // validated by create()
    for (const std::string& name : *names) out += name + "/";
  }
  return out + offer_.name;
}

}  // namespace ginnel::apps
