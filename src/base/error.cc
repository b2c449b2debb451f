#include <ginnel/error.h>

namespace ginnel {

BadResult::BadResult(Error error)
    : std::runtime_error(std::string(code_name(error.code)) + ": " + error.text +
                         (error.hint.empty() ? "" : " (hint: " + error.hint + ")")),
      error_(std::move(error)) {}

// Not inline, so that the headers compile with -fno-exceptions.
void Error::raise() const { throw BadResult(*this); }

}  // namespace ginnel
