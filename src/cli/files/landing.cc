#include "cli/files/landing.h"

#include <fcntl.h>
#include <sys/file.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>

#include "cli/files/disk_room.h"
#include "cli/files/file_hash.h"
#include "transfer/landing_rules.h"

namespace ginnel::cli {
namespace {

using transfer::Refusal;
using transfer::Why;

// After this many bytes the kernel is asked to start writing to the disk, so that the flush at the
// end is short.
constexpr std::uint64_t kWriteBehindBytes = std::uint64_t{8} << 20;
constexpr mode_t kFolderMode = 0777;
// The owner of a folder can always change and remove it, whatever permissions the sender had.
constexpr mode_t kOwnersMode = 0700;
// The permissions of a folder that a transfer created inside an existing folder, until it is
// complete. Nothing else creates folders with these permissions, so a later transfer can see that
// it is unfinished.
constexpr mode_t kUnfinishedMode = S_ISVTX | 0700;

bool has_folder(const io::Fd& parent, const std::string& name) {
  struct stat status{};
  return ::fstatat(parent.get(), name.c_str(), &status, AT_SYMLINK_NOFOLLOW) == 0 &&
         S_ISDIR(status.st_mode);
}

Refusal new_hidden_name() {
  return {Why::kDenied,
          "a name that begins with a dot is new in a folder that is there, and its recv runs "
          "without --replace"};
}

Refusal something_else() { return {Why::kExists, "there is something else of this name"}; }

}  // namespace

// The first offer of a sent folder (kTree) creates it under its temporary name, the last one
// (kFolder) gives it its final name.
Result<Landing, Refusal> Landing::in(const io::Fd& dir, const transfer::Offer& offer,
                                     const Rules& rules) {
  const auto names = transfer::folder_names(offer.folder);
  if (!names) return Fail(Refusal{Why::kDenied, "the folder leads elsewhere"});
  io::Fd folder(::openat(dir.get(), ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!folder) return Fail(system_refusal(errno, "the receiver's folder"));
  for (const std::string& name : *names) {
    auto next = open_folder(folder, name, kFolderMode & ~rules.mask);
    if (!next) return Fail(next.error());
    folder = *std::move(next);
  }
  // For a file, this check comes later, when it is known how many bytes are missing.
  if (offer.kind != transfer::Kind::kFile) {
    if (auto lack = lack_of_room(folder, 0)) return Fail(*std::move(lack));
  }
  if (!offer.tree.empty()) return in_tree(std::move(folder), offer, rules);
  Landing out(std::move(folder), offer, rules);
  if (offer.kind == transfer::Kind::kFile) return out;
  out.tree_part_ = transfer::tree_part_name(offer.name, rules.sender);
  const bool begins = offer.kind == transfer::Kind::kTree;
  out.merges_ =
      has_folder(out.folder_, offer.name) && (begins || !has_folder(out.folder_, out.tree_part_));
  // An earlier transfer may have left a part, from the time before a folder of this name existed.
  // It is useless now.
  if (out.merges_) remove_entry(out.folder_.get(), out.tree_part_);
  return out;
}

Result<Landing, Refusal> Landing::in_tree(io::Fd folder, const transfer::Offer& offer,
                                          const Rules& rules) {
  auto names = transfer::folder_names(offer.tree).value_or(std::vector<std::string>());
  if (names.empty()) return Fail(Refusal{Why::kDenied, "this is no folder's place"});
  const std::string part = transfer::tree_part_name(names.front(), rules.sender);
  const bool merges = !has_folder(folder, part) && has_folder(folder, names.front());
  if (!merges) names.front() = part;
  // Hidden files in an existing folder can control programs (.git/hooks), so new ones need
  // --replace.
  const bool keeps_hidden = merges && !rules.replace;
  bool hidden = false;
  for (const std::string& name : names) {
    hidden = hidden || name.starts_with('.');
    if (keeps_hidden && hidden && !has_folder(folder, name)) return Fail(new_hidden_name());
    auto next = merges ? open_folder(folder, name, kUnfinishedMode) : open_own_folder(folder, name);
    if (!next) return Fail(next.error());
    folder = *std::move(next);
  }
  Landing out(std::move(folder), offer, rules);
  out.merges_ = merges;
  out.may_replace_ = !merges || rules.replace;
  hidden = hidden || offer.name.starts_with('.');
  if (keeps_hidden && hidden && out.existing() == Existing::kNothing)
    return Fail(new_hidden_name());
  return out;
}

Landing::Existing Landing::existing() const {
  struct stat status{};
  if (::fstatat(folder_.get(), offer_.name.c_str(), &status, AT_SYMLINK_NOFOLLOW) != 0)
    return errno == ENOENT ? Existing::kNothing : Existing::kOther;
  if (S_ISDIR(status.st_mode)) return Existing::kFolder;
  const bool is_link = offer_.kind == transfer::Kind::kLink;
  const bool same = (is_link ? S_ISLNK(status.st_mode) : S_ISREG(status.st_mode)) &&
                    static_cast<std::uint64_t>(status.st_size) == offer_.size;
  return same ? Existing::kSameSize : Existing::kOther;
}

// A folder is replaced only if an earlier, interrupted transfer made it.
bool Landing::may_replace(Existing existing) const {
  return may_replace_ && (existing != Existing::kFolder || (is_in_tree() && !merges_));
}

std::optional<crypto::Sha256> Landing::hash_existing(const std::function<bool()>& tick) const {
  const char* const name = offer_.name.c_str();
  if (offer_.kind == transfer::Kind::kLink) {
    std::array<char, transfer::kLinkBytesMax> content;
    const ssize_t size = ::readlinkat(folder_.get(), name, content.data(), content.size());
    if (size < 0) return std::nullopt;
    const std::string_view text(content.data(), static_cast<std::size_t>(size));
    return crypto::Sha256().update(bytes_of(text));
  }
  const io::Fd file(::openat(folder_.get(), name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
  return file ? hash_of_file(file.get(), offer_.size, tick) : std::nullopt;
}

// The transfer that had the lock before may have renamed or removed the file that we opened.
bool Landing::part_is_ours() const {
  struct stat opened{};
  struct stat named{};
  const std::string name = transfer::part_name(offer_.name);
  return ::fstat(part_.get(), &opened) == 0 &&
         ::fstatat(folder_.get(), name.c_str(), &named, AT_SYMLINK_NOFOLLOW) == 0 &&
         opened.st_ino == named.st_ino && opened.st_dev == named.st_dev;
}

Result<Landing::Part, Refusal> Landing::take_part() {
  const std::string name = transfer::part_name(offer_.name);
  part_ = io::Fd(::openat(folder_.get(), name.c_str(),
                          O_RDWR | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0600));
  if (!part_ && errno == ELOOP)
    return Fail(Refusal{Why::kDenied, "there is a symbolic link where the file would be written"});
  struct stat status{};
  if (!part_ || ::fstat(part_.get(), &status) != 0)
    return Fail(system_refusal(errno, "\"" + name + "\""));
  // If the file had a second name (a hard link), that file would change, too.
  if (!S_ISREG(status.st_mode) || status.st_nlink > 1)
    return Fail(Refusal{Why::kDenied, "there is something else where the file would be written"});
  if (::flock(part_.get(), LOCK_EX | LOCK_NB) == 0 && part_is_ours()) return Part::kTaken;
  part_.close();
  return Part::kBusy;
}

// Bytes that have arrived already need no more room.
std::optional<Refusal> Landing::lack_of_room_behind(std::uint64_t offset) const {
  return lack_of_room(folder_, offer_.size - offset);
}

std::uint64_t Landing::part_size() const {
  struct stat status{};
  return ::fstat(part_.get(), &status) == 0 ? static_cast<std::uint64_t>(status.st_size) : 0;
}

Result<void, Refusal> Landing::cut(std::uint64_t offset) {
  if (::ftruncate(part_.get(), static_cast<off_t>(offset)) != 0)
    return Fail(system_refusal(errno, path()));
  at_ = flushed_ = offset;
  return {};
}

Result<void, Refusal> Landing::write(ConstBytes bytes) {
  while (!bytes.empty()) {
    const ssize_t wrote =
        ::pwrite(part_.get(), bytes.data(), bytes.size(), static_cast<off_t>(at_));
    if (wrote < 0 && errno == EINTR) continue;
    if (wrote < 0) return Fail(system_refusal(errno, path()));
    bytes = bytes.subspan(static_cast<std::size_t>(wrote));
    at_ += static_cast<std::uint64_t>(wrote);
  }
  if (at_ - flushed_ >= kWriteBehindBytes) {
    // Other programs may have filled the disk since the file was offered.
    if (auto lack = lack_of_room_behind(at_)) return Fail(*std::move(lack));
    ::sync_file_range(part_.get(), static_cast<off_t>(flushed_), static_cast<off_t>(at_ - flushed_),
                      SYNC_FILE_RANGE_WRITE);
    flushed_ = at_;
  }
  return {};
}

// New files of a sent folder are not flushed here: the whole folder is flushed at its end.
Result<void, Refusal> Landing::flush() {
  const bool with_its_folder = is_in_tree() && existing() == Existing::kNothing;
  const bool done = ::fchmod(part_.get(), static_cast<mode_t>(mode_)) == 0 &&
                    (with_its_folder || ::fdatasync(part_.get()) == 0);
  if (!done) return Fail(system_refusal(errno, path()));
  return {};
}

Result<void, Refusal> Landing::give_name() {
  const std::string part = transfer::part_name(offer_.name);
  const char* const name = offer_.name.c_str();
  if (!part_is_ours())
    return Fail(Refusal{Why::kFile, "somebody took the file away while it was under way"});
  // An earlier transfer may have had a folder here where the file goes now.
  if (existing() == Existing::kFolder && may_replace(Existing::kFolder))
    remove_entry(folder_.get(), offer_.name);
  const int renamed = may_replace_ ? ::renameat(folder_.get(), part.c_str(), folder_.get(), name)
                                   : ::renameat2(folder_.get(), part.c_str(), folder_.get(), name,
                                                 RENAME_NOREPLACE);
  if (renamed == 0) {
    has_changed_ = true;
    // This may fail without harm: a power cut could then undo the rename, and the part would be
    // there again.
    if (!is_in_tree()) (void)::fsync(folder_.get());
    return {};
  }
  if (errno == EEXIST || errno == EISDIR) return Fail(something_else());
  // This file system does not support RENAME_NOREPLACE. A hard link has the same effect, in two
  // steps.
  if (errno != EINVAL) return Fail(system_refusal(errno, path()));
  if (::linkat(folder_.get(), part.c_str(), folder_.get(), name, 0) != 0) {
    return Fail(errno == EEXIST ? something_else() : system_refusal(errno, path()));
  }
  ::unlinkat(folder_.get(), part.c_str(), 0);
  has_changed_ = true;
  return {};
}

void Landing::remove_part() {
  if (part_is_ours()) ::unlinkat(folder_.get(), transfer::part_name(offer_.name).c_str(), 0);
}

void Landing::drop_part() {
  if (part_ && part_size() == 0) remove_part();
  part_.close();
}

Result<void, Refusal> Landing::make_link(std::string_view content) {
  if (!transfer::is_inner_link(content, offer_.tree))
    return Fail(Refusal{Why::kDenied, "the symbolic link leads out of the folder that is sent"});
  const Existing now = existing();
  if (now != Existing::kNothing && !may_replace(now)) return Fail(something_else());
  has_changed_ = true;
  if (!remove_entry(folder_.get(), offer_.name) ||
      ::symlinkat(std::string(content).c_str(), folder_.get(), offer_.name.c_str()) != 0) {
    return Fail(system_refusal(errno, path()));
  }
  return {};
}

Result<void, Refusal> Landing::complete_folder(ConstBytes list) {
  const auto rows = transfer::parse_folder_list(list);
  if (!rows) return Fail(Refusal{Why::kDenied, "the folder's list cannot be read"});
  if (merges_) {
    const auto there = open_folder(folder_, offer_.name, kUnfinishedMode);
    return there ? open_to_others(*there) : Fail(there.error());
  }
  const auto folder = open_own_folder(folder_, tree_part_.empty() ? offer_.name : tree_part_);
  if (!folder) return Fail(folder.error());
  if (!keep_listed(*folder, *rows)) {
    return Fail(Refusal{Why::kFile, "something that was sent before is not there any more"});
  }
  if (::fchmod(folder->get(), static_cast<mode_t>(mode_) | kOwnersMode) != 0)
    return Fail(system_refusal(errno, path()));
  return {};
}

Result<void, Refusal> Landing::open_to_others(const io::Fd& folder) {
  struct stat status{};
  if (::fstat(folder.get(), &status) != 0) return Fail(system_refusal(errno, path()));
  if ((status.st_mode & 07777) != kUnfinishedMode) return {};
  has_changed_ = true;
  if (::fchmod(folder.get(), static_cast<mode_t>(mode_) | kOwnersMode) != 0)
    return Fail(system_refusal(errno, path()));
  return {};
}

Result<void, Refusal> Landing::flush_tree() const {
  if (::syncfs(folder_.get()) != 0) return Fail(system_refusal(errno, path()));
  return {};
}

Result<void, Refusal> Landing::give_tree_name() {
  const char* const part = tree_part_.c_str();
  const char* const name = offer_.name.c_str();
  if (::renameat2(folder_.get(), part, folder_.get(), name, RENAME_NOREPLACE) == 0) {
    (void)::fsync(folder_.get());
    return {};
  }
  if (errno != EEXIST) return Fail(system_refusal(errno, path()));
  // A folder that appeared since the beginning is not replaced. If the user sends again, the
  // content is merged into it.
  if (!may_replace(existing())) return Fail(something_else());
  // Exchanges both names in one step, so that the name always exists: first as the old file, then
  // as the folder.
  if (::renameat2(folder_.get(), part, folder_.get(), name, RENAME_EXCHANGE) != 0)
    return Fail(system_refusal(errno, path()));
  (void)::fsync(folder_.get());
  remove_entry(folder_.get(), tree_part_);
  return {};
}

std::string Landing::path() const {
  std::string out;
  for (const std::string& place : {offer_.folder, offer_.tree}) {
    const auto names = transfer::folder_names(place);  // always valid: in() has checked it
    for (const std::string& name : *names) out += name + "/";
  }
  return out + offer_.name;
}

}  // namespace ginnel::cli
