#include "io/testing/permissions.h"

namespace ginnel::io {

bool is_owner_only(const std::filesystem::path& path) {
  const auto mode = static_cast<int>(std::filesystem::status(path).permissions()) & 0777;
  return mode == (std::filesystem::is_directory(path) ? 0700 : 0600);
}

}  // namespace ginnel::io
