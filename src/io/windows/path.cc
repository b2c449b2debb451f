#include "io/path.h"

#include "io/system_error.h"
#include "io/windows/win32.h"

namespace ginnel::io {

Result<std::filesystem::path, Error> absolute_path(const std::filesystem::path& path) {
  constexpr DWORD kCapacity = 32768;  // the longest path and its terminator
  std::wstring out(kCapacity, L'\0');
  const DWORD size = ::GetFullPathNameW(path.c_str(), kCapacity, out.data(), nullptr);
  if (size > 0 && size < kCapacity) return std::filesystem::path(out.substr(0, size));
  const int error_number = size == 0 ? last_errno() : ENAMETOOLONG;
  return Fail(system_error(error_number, Errc::kFile, "resolve " + path.string()));
}

Result<std::filesystem::path, Error> canonical_path(const std::filesystem::path& path) {
  return absolute_path(path);
}

}  // namespace ginnel::io
