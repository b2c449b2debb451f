#include "cli/document.h"

namespace ginnel::cli {

Json parse_document(std::string_view text) {
  Json out = Json::parse(text, nullptr, false);
  return out.is_object() ? out : Json::object();
}

std::string data_text(const Json& json) {
  return std::string(as_string_view(get_data(json).value_or(ByteVector())));
}

Json message_document(const Message& message) {
  Json out = {{"v", 1}, {"from", {{"id", message.from().text()}, {"name", message.from_name()}}}};
  put_data(out, message.data());
  return out;
}

std::string warning_lines(const Json& json, const std::string& prefix) {
  std::string out;
  for (const std::string& text : strings_at(json, "warnings"))
    out += prefix + "warning: " + text + "\n";
  return out;
}

}  // namespace ginnel::cli
