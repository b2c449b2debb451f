#include "cli/document.h"
#include "base/printable.h"

namespace ginnel::cli {

Json parse_document(std::string_view text) {
  Json out = Json::parse(text, nullptr, false);
  return out.is_object() ? out : Json::object();
}

std::string data_text(const Json& json) {
  return std::string(as_string_view(get_data(json).value_or(ByteVector())));
}

std::string change_text(const Json& change) {
  const std::string key = printable(string_at(change, "key")), data = data_text(change);
  const std::string head = string_at(change, "event") + (key.empty() ? "" : " " + key);
  if (string_at(change, "event") == "del") return head;
  const bool fits = is_utf8(data) && data.find_first_of("\r\n") == std::string::npos;
  return head + " " + (fits ? data : "(" + std::to_string(data.size()) + " bytes)");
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
