// Renders QR codes as terminal text.
#pragma once
#include <optional>
#include <string>

namespace ginnel::cli {

// Each character covers two modules. Assumes a dark background unless `color` is set. Returns
// nullopt if `text` is too long.
std::optional<std::string> qr_code(const std::string& text, bool color);

}  // namespace ginnel::cli
