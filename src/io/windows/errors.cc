#include <algorithm>
#include <array>
#include <system_error>

#include "io/system_error.h"
#include "io/windows/win32.h"

namespace ginnel::io {
namespace {

struct ErrorMapping {
  int native;
  int posix;
};
constexpr ErrorMapping kErrorMappings[] = {
    {ERROR_FILE_NOT_FOUND, ENOENT},
    {ERROR_PATH_NOT_FOUND, ENOENT},
    {ERROR_ACCESS_DENIED, EACCES},
    {ERROR_FILE_EXISTS, EEXIST},
    {ERROR_ALREADY_EXISTS, EEXIST},
    {ERROR_DISK_FULL, ENOSPC},
    {ERROR_HANDLE_DISK_FULL, ENOSPC},
    {ERROR_WRITE_PROTECT, EROFS},
    {ERROR_IO_DEVICE, EIO},
    {ERROR_CRC, EIO},
    {WSAEWOULDBLOCK, EAGAIN},
    {WSAEACCES, EACCES},
    {WSAEINVAL, EINVAL},
    {WSAEMFILE, EMFILE},
    {WSAENOBUFS, ENOBUFS},
    {WSAEMSGSIZE, EMSGSIZE},
    {WSAEAFNOSUPPORT, EAFNOSUPPORT},
    {WSAEADDRINUSE, EADDRINUSE},
    {WSAEADDRNOTAVAIL, EADDRNOTAVAIL},
    {WSAENETUNREACH, ENETUNREACH},
    {WSAEHOSTUNREACH, EHOSTUNREACH},
    {WSAENOTCONN, ENOTCONN},
    {WSAECONNREFUSED, ECONNREFUSED},
    {WSAECONNRESET, ECONNRESET},
    {WSAETIMEDOUT, ETIMEDOUT},
};

// std::system_category() would return the text in the ANSI code page.
std::string native_text(int code) {
  std::array<wchar_t, 512> buffer;
  const DWORD size = ::FormatMessageW(FORMAT_MESSAGE_FROM_SYSTEM | FORMAT_MESSAGE_IGNORE_INSERTS,
                                      nullptr, code, 0, buffer.data(), buffer.size(), nullptr);
  if (size == 0) return "Windows error " + std::to_string(code);
  const std::string text = to_utf8({buffer.data(), size});
  return text.substr(0, text.find_last_not_of(". \r\n") + 1);
}

}  // namespace

int errno_from_native(int code) {
  const auto* found = std::ranges::find(kErrorMappings, code, &ErrorMapping::native);
  return found == std::end(kErrorMappings) ? -code : found->posix;
}

int last_errno() { return errno = errno_from_native(static_cast<int>(::GetLastError())); }

bool is_quota_error(int error_number) {
  constexpr int kDiskQuotaExceeded = 1295;  // missing in MinGW
  return error_number == errno_from_native(kDiskQuotaExceeded);
}

std::string errno_text(int error_number) {
  if (error_number < 0) return native_text(-error_number);
  // The C runtime has no text for socket errors.
  const auto* found = std::ranges::find(kErrorMappings, error_number, &ErrorMapping::posix);
  if (found != std::end(kErrorMappings) && found->native > WSABASEERR)
    return native_text(found->native);
  return std::generic_category().message(error_number);
}

}  // namespace ginnel::io
