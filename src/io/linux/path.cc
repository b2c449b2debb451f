#include "io/path.h"

#include "io/system_error.h"

namespace ginnel::io {

Result<std::filesystem::path, Error> absolute_path(const std::filesystem::path& path) {
  std::error_code error;
  auto out = std::filesystem::absolute(path, error);
  if (error) return Fail(system_error(error.value(), Errc::kFile, "resolve " + path.string()));
  return out;
}

Result<std::filesystem::path, Error> canonical_path(const std::filesystem::path& path) {
  const auto absolute = absolute_path(path);
  if (!absolute) return Fail(absolute.error());
  std::error_code error;
  auto out = std::filesystem::weakly_canonical(*absolute, error);
  if (error) return Fail(system_error(error.value(), Errc::kFile, "resolve " + path.string()));
  return out;
}

}  // namespace ginnel::io
