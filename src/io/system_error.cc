#include "io/system_error.h"

namespace ginnel::io {

Error system_error(int error_number, Errc fallback, const std::string& operation) {
  const bool denied = error_number == EPERM || error_number == EACCES;
  return {denied ? Errc::kPermission : fallback, operation + ": " + errno_text(error_number), {}};
}

bool is_disk_error(int error_number) {
  return error_number == ENOSPC || is_quota_error(error_number) || error_number == EROFS ||
         error_number == EIO;
}

}  // namespace ginnel::io
