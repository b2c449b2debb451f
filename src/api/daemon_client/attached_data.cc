// Shared data of the daemon's node. The calls use `meta` and `kv` of its control socket.
#include <nlohmann/json.hpp>

#include "api/daemon_client/attached_node.h"
#include "api/daemon_client/documents.h"
#include "runtime/control/document.h"

namespace ginnel::runtime {
namespace {

using nlohmann::json;

Error key_not_text() { return {Errc::kUsage, "the key is no UTF-8", ""}; }

json body_of(const api::SharedKey& key, std::string_view if_seen) {
  json out = json::object();
  if (!key.published) out["key"] = key.name;
  if (!if_seen.empty()) out["if_seen"] = if_seen;
  return out;
}

// For example "/v1/kv/put" or "/v1/meta/publish".
control_api::Query query(bool published, const char* kv_verb, const char* meta_verb,
                         std::string body) {
  std::string target = published ? "/v1/meta/" : "/v1/kv/";
  return {"POST", target + (published ? meta_verb : kv_verb), std::move(body)};
}

Result<std::string, Error> version_of(const Result<json, Error>& answer) {
  if (!answer) return Fail(answer.error());
  return text_at(*answer, "version");
}

SharedValue value_of(const json& row) {
  SharedValue out{text_at(row, "key"), data_of(row).value_or(ByteVector()), text_at(row, "version"),
                  text_at(row, "writer")};
  out.deleted = text_at(row, "event") == "del";
  return out;
}

}  // namespace

Result<std::string, Error> AttachedNode::put(const api::SharedKey& key, ConstBytes data,
                                             std::string_view if_seen) {
  json body = body_of(key, if_seen);
  put_data(body, data);
  auto text = document_of(body);
  if (!text) return Fail(key_not_text());
  return version_of(shared_->link->call(query(key.published, "put", "publish", *std::move(text))));
}

Result<std::string, Error> AttachedNode::erase(const api::SharedKey& key,
                                               std::string_view if_seen) {
  auto text = document_of(body_of(key, if_seen));
  if (!text) return Fail(key_not_text());
  return version_of(shared_->link->call(query(key.published, "del", "del", *std::move(text))));
}

std::optional<SharedValue> AttachedNode::get(const api::SharedKey& key) {
  auto text = document_of(body_of(key, {}));
  if (!text) return std::nullopt;
  const auto answer = shared_->link->call(query(key.published, "get", "read", *std::move(text)));
  if (!answer) return std::nullopt;
  return value_of(*answer);
}

std::vector<std::string> AttachedNode::keys(std::string_view prefix) {
  auto text = document_of(json{{"key", prefix}});
  if (!text) return {};
  const auto answer = shared_->link->call(query(false, "ls", "ls", *std::move(text)));
  if (!answer) return {};
  return rows_at(*answer, "keys", [](const json& row) { return text_at(row, "key"); });
}

Subscription AttachedNode::on_shared(const api::SharedKey& prefix, SharedHandler handler) {
  json body = body_of(prefix, {});
  if (!prefix.published) body["prefix"] = true;
  auto text = document_of(body);
  if (!text) return {};
  return subscribe(query(prefix.published, "watch", "watch", *std::move(text)),
                   [handler = std::move(handler)](const json& line) { handler(value_of(line)); });
}

}  // namespace ginnel::runtime
