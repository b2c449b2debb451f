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
  doc::Object out{
      {"from", doc::Object{{"id", message.from().text()}, {"name", message.from_name()}}},
      doc::bytes_entry("data", as_string_view(message.data()))};
  doc::Object headers;
  for (const auto& [name, value] : message.headers())
    headers.push_back(doc::is_utf8(value) ? doc::Entry(name, value)
                                          : doc::bytes_entry(name, value));
  if (!headers.empty()) out.push_back({"headers", headers});
  return out;
}

}  // namespace ginnel::cli
