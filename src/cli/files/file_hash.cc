#include "cli/files/file_hash.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>

namespace ginnel::cli {
namespace {

constexpr std::size_t kHashPieceBytes = std::size_t{1} << 20;

}  // namespace

std::optional<std::size_t> read_at(int fd, std::uint64_t offset, Bytes room) {
  std::size_t size = 0;
  while (size < room.size()) {
    const ssize_t got =
        ::pread(fd, room.data() + size, room.size() - size, static_cast<off_t>(offset + size));
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return std::nullopt;
    if (got == 0) break;
    size += static_cast<std::size_t>(got);
  }
  return size;
}

std::optional<crypto::Sha256> hash_of_file(int fd, std::uint64_t size,
                                           const std::function<bool()>& tick) {
  crypto::Sha256 out;
  ByteVector piece(static_cast<std::size_t>(std::min<std::uint64_t>(size, kHashPieceBytes)));
  for (std::uint64_t at = 0; at < size;) {
    const auto room = Bytes(piece).first(
        static_cast<std::size_t>(std::min<std::uint64_t>(size - at, piece.size())));
    if (read_at(fd, at, room) != room.size()) return std::nullopt;
    out.update(room);
    at += room.size();
    if (!tick()) return std::nullopt;
  }
  return out;
}

}  // namespace ginnel::cli
