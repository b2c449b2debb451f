#include "runtime/doc/errors.h"

namespace ginnel::doc {

std::optional<Errc> errc_from_name(std::string_view name) {
  for (int i = 0; i <= static_cast<int>(Errc::kInternal); ++i) {
    const auto code = static_cast<Errc>(i);
    if (code_name(code) == name) return code;
  }
  return std::nullopt;
}

void describe(Coder& coder, Error& error) {
  std::string name(code_name(coder.is_decoding() ? Errc::kInternal : error.code));
  coder.field("code", name);
  coder.field("text", error.text);
  coder.field("hint", error.hint);
  if (!coder.is_decoding()) return;
  const auto code = errc_from_name(name);
  error.code = code.value_or(Errc::kInternal);
  if (!code) error.text += " (" + name + ")";
}

}  // namespace ginnel::doc
