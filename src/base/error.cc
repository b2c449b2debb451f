#include <ginnel/error.h>

namespace ginnel {

BadResult::BadResult(Error error)
    : std::runtime_error(std::string(code_name(error.code)) + ": " + error.text +
                         (error.hint.empty() ? "" : " (hint: " + error.hint + ")")),
      error_(std::move(error)) {}

}  // namespace ginnel
