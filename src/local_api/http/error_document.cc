#include "local_api/http/error_document.h"

#include "local_api/doc/errors.h"

namespace ginnel::local_api {

std::string error_document(const Error& error) {
  return doc::encode_output(doc::ErrorResponse{doc::CallError{error}});
}

std::optional<Error> parse_error_document(std::string_view json) {
  const auto response = doc::decode<doc::ErrorResponse>(json);
  if (!response || !response->error) return std::nullopt;
  return response->error->error;
}

Error malformed_request_error() { return {Errc::kUsage, "the request is malformed", ""}; }

int http_status(Errc code) {
  switch (code) {
    case Errc::kUsage:
    case Errc::kConfigSyntax:
    case Errc::kConfigKey:
    case Errc::kConfigValue: return 400;
    case Errc::kPermission:
    case Errc::kDenied:
    case Errc::kSharedSecret:
    case Errc::kNotAHub: return 403;
    case Errc::kUnknownPeer: return 404;
    case Errc::kTimeout:
    case Errc::kNoSubscriber:
    case Errc::kUnreachable: return 504;
    case Errc::kInternal: return 500;
    default: return 409;
  }
}

}  // namespace ginnel::local_api
