#include "local_api/doc/errors.h"

#include "base/problems.h"

namespace ginnel::doc {

void describe(Coder& coder, ProblemCode& code) {
  std::string name = code.name();
  coder.scalar(name);
  if (coder.is_decoding()) code = ProblemCode(name);
}

void describe(Coder& coder, Severity& severity) {
  describe_enum(coder, severity, severity_name, Severity::kError);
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
  const auto code = ProblemCode(name).errc();
  error.code = code.value_or(Errc::kInternal);
  if (!code) error.text += " (" + name + ")";
}

}  // namespace ginnel::doc
