// Turns the daemon's JSON documents into the values of the public API. A field that is missing or
// has another type gets its default value, because the daemon may have another version.
#pragma once
#include <ginnel/lock.h>
#include <ginnel/message.h>
#include <ginnel/types.h>

#include <nlohmann/json.hpp>

#include "base/instant.h"
#include "runtime/control/document.h"

namespace ginnel::runtime {

// Each entry of a list in an answer, as `row` reads it. Empty if there is no such list.
template <class Row>
auto rows_at(const nlohmann::json& answer, const char* key, Row row) {
  std::vector<decltype(row(answer))> out;
  const nlohmann::json& rows = child(answer, key);
  if (!rows.is_array()) return out;
  for (const nlohmann::json& one : rows) out.push_back(row(one));
  return out;
}

// The text of a request's body. nullopt: a name in it is not UTF-8, and JSON cannot hold such a
// name.
std::optional<std::string> document_of(const nlohmann::json& body);
Error not_text();  // the error of a call when document_of() gives nullopt
double seconds_of(Nanoseconds time);
Id id_at(const nlohmann::json& object, const char* key);
PeerInfo peer_of(const nlohmann::json& row);
HubInfo hub_of(const nlohmann::json& row);
// nullopt: there is no Master.
std::optional<MasterInfo> master_of(const nlohmann::json& row);
// The member without its Id, because the daemon does not tell it.
MemberInfo member_of(const nlohmann::json& row);
Attempt attempt_of(const nlohmann::json& row);
// The message in one line of `sub` or of a replier.
Message message_of(const nlohmann::json& line, std::string channel);

}  // namespace ginnel::runtime
