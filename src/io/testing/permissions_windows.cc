#include "io/testing/permissions.h"
#include "io/windows/security.h"

namespace ginnel::io {

bool is_owner_only(const std::filesystem::path& path) {
  const Fd file(HandleToLong(::CreateFileW(path.c_str(), READ_CONTROL, 0, nullptr, OPEN_EXISTING,
                                           FILE_FLAG_BACKUP_SEMANTICS, nullptr)));
  return is_private(file);
}

}  // namespace ginnel::io
