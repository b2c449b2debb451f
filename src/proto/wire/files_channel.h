// The stream channel of file transfers. The access rules and the broker treat it specially.
#pragma once
#include <string_view>

namespace ginnel::wire {

inline constexpr std::string_view kFilesChannel = "ginnel.files";

}  // namespace ginnel::wire
