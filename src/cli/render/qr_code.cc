#include "cli/render/qr_code.h"

#include <qrcodegen.h>

#include <array>

namespace ginnel::cli {

std::optional<std::string> qr_code(const std::string& text, bool color) {
  constexpr int kMargin = 3;  // modules; keeps a typical config within 80 columns
  constexpr const char* kBlocks[2][2] = {{"█", "▀"}, {"▄", " "}};  // [top is dark][bottom is dark]
  std::array<uint8_t, qrcodegen_BUFFER_LEN_MAX> code, scratch;
  if (!qrcodegen_encodeText(text.c_str(), scratch.data(), code.data(), qrcodegen_Ecc_LOW,
                            qrcodegen_VERSION_MIN, qrcodegen_VERSION_MAX, qrcodegen_Mask_AUTO,
                            true)) {
    return std::nullopt;
  }
  const auto is_dark = [&](int x, int y) { return qrcodegen_getModule(code.data(), x, y); };
  const int end = qrcodegen_getSize(code.data()) + kMargin;
  std::string out;
  for (int y = -kMargin; y < end; y += 2) {
    if (color) out += "\x1b[97;40m";
    for (int x = -kMargin; x < end; ++x) out += kBlocks[is_dark(x, y)][is_dark(x, y + 1)];
    out += color ? "\x1b[0m\n" : "\n";
  }
  return out;
}

}  // namespace ginnel::cli
