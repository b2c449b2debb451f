// For tests: checks that other users have no access to a file or directory.
#pragma once
#include <filesystem>

namespace ginnel::io {

bool is_owner_only(const std::filesystem::path& path);

}  // namespace ginnel::io
