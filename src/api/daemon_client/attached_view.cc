// What an attached node knows about its network. All of it comes from answers of the daemon.
#include <algorithm>

#include "api/daemon_client/attached_node.h"
#include "api/daemon_client/documents.h"
#include "base/peer_text.h"
#include "runtime/control/document.h"
#include "runtime/control/target.h"

namespace ginnel::runtime {
namespace {

using nlohmann::json;

template <class Row>
auto rows_of(const Result<json, Error>& answer, const char* key, Row row) {
  return answer ? rows_at(*answer, key, row) : decltype(rows_at(*answer, key, row)){};
}

}  // namespace

std::optional<MasterInfo> AttachedNode::master() {
  const auto answer = shared_->link->call({"GET", "/v1/master"});
  return answer ? master_of(*answer) : std::nullopt;
}

std::vector<PeerInfo> AttachedNode::peers() {
  return rows_of(shared_->link->call({"GET", "/v1/peers"}), "peers", peer_of);
}

std::vector<HubInfo> AttachedNode::hubs() {
  return rows_of(shared_->link->call({"GET", "/v1/hubs"}), "hubs", hub_of);
}

// The daemon's rows have no Ids. They are added for members that have the name of a known peer.
std::vector<MemberInfo> AttachedNode::members() {
  auto out = rows_of(shared_->link->call({"GET", "/v1/members"}), "members", member_of);
  const auto known = peers();
  for (MemberInfo& member : out) {
    if (member.name == name_) member.id = id_;
    const auto peer = std::ranges::find(known, member.name, &PeerInfo::name);
    if (peer != known.end()) member.id = peer->id;
  }
  return out;
}

std::map<std::string, std::string> AttachedNode::tags() {
  for (MemberInfo& member : members()) {
    if (member.name == name_) return std::move(member.tags);
  }
  return {};
}

Result<void, Error> AttachedNode::change_tags(const std::map<std::string, std::string>& set,
                                              const std::vector<std::string>& del) {
  const auto text = document_of(json{{"set", set}, {"del", del}});
  if (!text) return Fail(Error{Errc::kUsage, "tags: a key or a value is no UTF-8", ""});
  const auto answer = shared_->link->call({"POST", "/v1/tags", *text});
  if (!answer) return Fail(answer.error());
  return {};
}

std::optional<PathInfo> AttachedNode::path(std::string_view peer) {
  const PeerText wanted = PeerText::parse(peer, network_);
  for (PeerInfo& one : peers()) {
    if (wanted.means(one)) return std::move(one.path);
  }
  return std::nullopt;
}

std::vector<Attempt> AttachedNode::why(std::string_view peer) {
  return rows_of(shared_->link->call({"GET", "/v1/why/" + control_api::percent_encoded(peer)}),
                 "attempts", attempt_of);
}

// It must not block other calls, because it may take long.
bool AttachedNode::wait_online(Nanoseconds limit) {
  if (in_handler()) limit = 0ns;
  limit = std::min<Nanoseconds>(limit, std::chrono::hours(24 * 365));
  const json body{{"for", "online"}, {"timeout", seconds_of(limit)}};
  const control_api::Query query{"POST", "/v1/wait", body.dump()};
  return shared_->link->call_beside(query, limit + kGrace).has_value();
}

}  // namespace ginnel::runtime
