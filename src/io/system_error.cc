#include "io/system_error.h"

#include <cerrno>
#include <system_error>

namespace ginnel::io {

std::string errno_text(int number) { return std::system_category().message(number); }

Error system_error(int number, Errc otherwise, const std::string& what) {
  const bool refused = number == EPERM || number == EACCES;
  return {refused ? Errc::kPermission : otherwise, what + ": " + errno_text(number), {}};
}

}  // namespace ginnel::io
