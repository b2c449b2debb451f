#include "local_api/doc/errors.h"

#include "base/problems.h"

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
  std::string hint = command_hint(error);
  std::string remedy(hint_name(error.remedy));
  coder.field("hint", hint);
  coder.field("remedy", omit_empty(remedy));
  coder.field("remedy_arguments", omit_empty(error.remedy_arguments));
  if (!coder.is_decoding()) return;
  error.hint = std::move(hint);
  error.remedy = hint_from_name(remedy);
  const auto code = errc_from_name(name);
  error.code = code.value_or(Errc::kInternal);
  if (!code) error.text += " (" + name + ")";
}

}  // namespace ginnel::doc
