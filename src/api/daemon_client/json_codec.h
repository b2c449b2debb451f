// Converts the daemon's JSON to public API types. Missing or mistyped fields get their defaults, to
// tolerate version skew.
#pragma once
#include <ginnel/lock.h>
#include <ginnel/message.h>
#include <ginnel/types.h>

#include <nlohmann/json.hpp>

#include "base/instant.h"
#include "runtime/local_api/json_util.h"

namespace ginnel::api {

// Applies `parse` to each element of the array at `key`. Returns an empty vector if there is none.
template <class Parse>
auto parse_list(const nlohmann::json& response, const char* key, Parse parse) {
  std::vector<decltype(parse(response))> out;
  const nlohmann::json& items = child(response, key);
  if (!items.is_array()) return out;
  for (const nlohmann::json& item : items) out.push_back(parse(item));
  return out;
}

// Returns nullopt if a string in `body` is not valid UTF-8.
std::optional<std::string> serialize_body(const nlohmann::json& body);
Id id_at(const nlohmann::json& object, const char* key);
PeerInfo parse_peer_info(const nlohmann::json& entry);
HubInfo parse_hub_info(const nlohmann::json& entry);
// Returns nullopt if there is no Master.
std::optional<MasterInfo> parse_master_info(const nlohmann::json& entry);
// Leaves the Id nil, since the daemon does not report it.
MemberInfo parse_member_info(const nlohmann::json& entry);
Attempt parse_attempt(const nlohmann::json& entry);

}  // namespace ginnel::api
