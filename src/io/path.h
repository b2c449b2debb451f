// Replacements for functions of std::filesystem, which in libstdc++ on Windows turn \\server\share
// into C:\server\share.
#pragma once
#include <ginnel/error.h>

#include <filesystem>

namespace ginnel::io {

// Errors: kFile, kPermission.
Result<std::filesystem::path, Error> absolute_path(const std::filesystem::path& path);
// Like absolute_path(), and on Linux resolves symbolic links. The file need not exist.
Result<std::filesystem::path, Error> canonical_path(const std::filesystem::path& path);

}  // namespace ginnel::io
