#include "cli/files/disk_room.h"

#include <sys/statvfs.h>

#include <algorithm>
#include <array>
#include <cstdio>

namespace ginnel::cli {
namespace {

using transfer::Refusal;
using transfer::Why;

// The room that `recv` keeps free: this much on a large disk, and one byte in kKeptFreePart on a
// small one (of a container or a camera).
constexpr std::uint64_t kKeptFreeBytesMax = std::uint64_t{256} << 20;
constexpr std::uint64_t kKeptFreePart = 20;
// The same for the number of files: one in this many.
constexpr std::uint64_t kKeptFreeFilesPart = 50;

}  // namespace

std::uint64_t kept_free(const Disk& disk) {
  return std::min(kKeptFreeBytesMax, disk.bytes / kKeptFreePart);
}

std::optional<Refusal> lack_of_room(const Disk& disk, std::uint64_t bytes) {
  const std::uint64_t kept = kept_free(disk);
  if (disk.bytes_free < kept || disk.bytes_free - kept < bytes) {
    const std::string wanted = bytes == 0 ? "" : "it needs " + bytes_text(bytes) + "; ";
    return Refusal{Why::kFile, wanted + "the disk there has " + bytes_text(disk.bytes_free) +
                                   " free, and recv keeps " + bytes_text(kept) +
                                   " free for others"};
  }
  const std::uint64_t files_kept = disk.files / kKeptFreeFilesPart;
  if (disk.files == 0 || disk.files_free >= files_kept) return std::nullopt;
  return Refusal{Why::kFile, "the disk there has room for " + std::to_string(disk.files_free) +
                                 " more files, which recv keeps for others"};
}

std::optional<Refusal> lack_of_room(const io::Fd& folder, std::uint64_t bytes) {
  struct statvfs disk{};
  if (::fstatvfs(folder.get(), &disk) != 0) return std::nullopt;
  return lack_of_room(
      Disk{std::uint64_t{disk.f_blocks} * disk.f_frsize,
           std::uint64_t{disk.f_bavail} * disk.f_frsize, disk.f_files, disk.f_favail},
      bytes);
}

std::string bytes_text(std::uint64_t bytes) {
  constexpr std::array<const char*, 5> kUnits = {"bytes", "KiB", "MiB", "GiB", "TiB"};
  std::size_t unit = 0;
  auto value = static_cast<double>(bytes);
  for (; value >= 1024 && unit + 1 < kUnits.size(); value /= 1024) ++unit;
  char text[32];
  const bool whole = unit == 0 || value >= 10;
  std::snprintf(text, sizeof text, whole ? "%.0f %s" : "%.1f %s", value, kUnits[unit]);
  return text;
}

}  // namespace ginnel::cli
