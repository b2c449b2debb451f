#include "runtime/local_api/error_document.h"

#include "runtime/local_api/json_util.h"

namespace ginnel::local_api {

using nlohmann::ordered_json;

std::optional<Errc> errc_from_name(std::string_view name) {
  for (int i = 0; i <= static_cast<int>(Errc::kInternal); ++i) {
    const auto code = static_cast<Errc>(i);
    if (code_name(code) == name) return code;
  }
  return std::nullopt;
}

std::string error_document(const Error& error) {
  ordered_json inner = {{"code", code_name(error.code)},
                        {"text", error.text},
                        {"hint", error.hint},
                        {"exit", exit_code(error.code)}};
  if (error.application_code != 0) inner["application_code"] = error.application_code;
  const ordered_json out = {{"v", 1}, {"error", std::move(inner)}};
  return dump_compact(out);
}

std::optional<Error> parse_error_document(std::string_view json) {
  const auto root = ordered_json::parse(json, nullptr, false);
  if (!root.is_object()) return std::nullopt;
  const ordered_json& inner = child(root, "error");
  if (!inner.is_object()) return std::nullopt;
  const std::string name = string_at(inner, "code");
  Error out{Errc::kInternal, string_at(inner, "text"), string_at(inner, "hint")};
  if (const auto code = errc_from_name(name)) {
    out.code = *code;
  } else {
    out.text += " (" + name + ")";
  }
  return out;
}

nlohmann::json error_json(const Error& error) {
  return {{"code", code_name(error.code)}, {"text", error.text}, {"hint", error.hint}};
}

nlohmann::json failed_json(const std::string& peer, const Error& error) {
  nlohmann::json out = error_json(error);
  out["peer"] = peer;
  return out;
}

Error error_from_json(const nlohmann::json& object) {
  return {errc_from_name(string_at(object, "code")).value_or(Errc::kInternal),
          string_at(object, "text"), string_at(object, "hint")};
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
