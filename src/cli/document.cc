#include "cli/document.h"
#include "base/bytes.h"
#include "base/printable.h"

namespace ginnel::cli {

std::string change_text(std::string_view key, const doc::Payload& value) {
  std::string head = value.bytes ? "put" : "del";
  if (!key.empty()) head += " " + printable(key);
  if (!value.bytes) return head;
  const std::string& data = *value.bytes;
  const bool fits = doc::is_utf8(data) && data.find_first_of("\r\n") == std::string::npos;
  return head + " " + (fits ? data : "(" + std::to_string(data.size()) + " bytes)");
}

doc::Object message_document(const Message& message) {
  return {{"from", doc::Object{{"id", message.from().text()}, {"name", message.from_name()}}},
          doc::bytes_entry("data", as_string_view(message.data()))};
}

}  // namespace ginnel::cli
