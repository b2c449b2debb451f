// Generates shell completion scripts from the command table.
#pragma once
#include <optional>
#include <string>
#include <string_view>

namespace ginnel::cli {

// Supports "bash", "zsh" and "fish". Returns nullopt for other shells.
std::optional<std::string> completion_script(std::string_view shell);

}  // namespace ginnel::cli
