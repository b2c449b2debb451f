// Errors as whole responses: {"v":1,"error":{"code","text","hint","exit"}}.
#pragma once
#include <ginnel/error.h>

#include <optional>
#include <string>
#include <string_view>

namespace ginnel::local_api {

// The document on one line, without a newline.
std::string error_document(const Error& error);
// Returns nullopt if `json` is not an error document. An unknown code becomes kInternal, with its
// name appended to the message.
std::optional<Error> parse_error_document(std::string_view json);

int http_status(Errc code);

Error malformed_request_error();

}  // namespace ginnel::local_api
