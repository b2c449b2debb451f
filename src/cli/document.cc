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

std::string change_text(std::string_view key, const doc::Payload& value) {
  std::string head = value.bytes ? "put" : "del";
  if (!key.empty()) head += " " + printable(key);
  if (!value.bytes) return head;
  const std::string& data = *value.bytes;
  const bool fits = is_utf8(data) && data.find_first_of("\r\n") == std::string::npos;
  return head + " " + (fits ? data : "(" + std::to_string(data.size()) + " bytes)");
}

Json message_document(const Message& message) {
  Json out = {{"v", 1}, {"from", {{"id", message.from().text()}, {"name", message.from_name()}}}};
  put_data(out, message.data());
  return out;
}

}  // namespace ginnel::cli
