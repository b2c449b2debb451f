// Errors in documents.
#pragma once
#include <ginnel/message.h>

#include "base/problems.h"
#include "local_api/doc/codec.h"

namespace ginnel::doc {

void describe(Coder& coder, ProblemCode& code);
void describe(Coder& coder, Severity& severity);

// An unknown code decodes as kInternal, with its name appended to the text.
void describe(Coder& coder, Error& error);
GINNEL_FIELDS_OF(Failed, peer, (error, flatten))

// The error of a whole call or command.
struct CallError {
  Error error{Errc::kInternal};
  int exit = exit_code(error.code);
  std::vector<Raw> problems;  // in a configuration file
  GINNEL_FIELDS((error, flatten), exit, (error.application_code, omit_empty, "application_code"),
                (problems, omit_empty))
};

struct ErrorResponse {
  std::optional<CallError> error;
  GINNEL_FIELDS(error)
};

}  // namespace ginnel::doc
