// Local API endpoints shared by standalone gossip agents and node daemons: members, tags, event,
// query, wait and metadata. Event loop thread only.
#pragma once
#include <map>

#include "daemon/cluster/event_log.h"
#include "daemon/cluster/metadata_api.h"
#include "io/event_loop.h"
#include "local_api/http/page.h"
#include "local_api/server/message.h"
#include "proto/swim/agent.h"

namespace ginnel::gossip {

// Owns the agent and flushes its messages after each ClusterApi call.
class ClusterHost {
 public:
  virtual ~ClusterHost() = default;

  virtual swim::Agent& agent() = 0;
  virtual io::EventLoop& loop() = 0;
  virtual void flush_metadata(MetadataApi::Saved done) = 0;
  // Changes nothing on failure. Errors: kUsage.
  virtual Result<void, Error> change_tags(const swim::serf::Tags& set,
                                          const std::vector<std::string>& del) = 0;
};

class ClusterApi {
 public:
  // `host` must already have an agent and must outlive this object.
  explicit ClusterApi(ClusterHost& host)
      : host_(host),
        metadata_(host.agent(), host.loop(), std::bind_front(&ClusterHost::flush_metadata, &host)) {
  }

  void tags(const doc::MemberTagsRequest& request, const local_api::Responder& responder);
  void event(const doc::UserEventRequest& request, const local_api::Responder& responder);
  void query(const doc::QueryRequest& request, const local_api::Responder& responder);
  void respond(const doc::RespondRequest& request, const local_api::Responder& responder);
  void members(const local_api::Page& page, const local_api::Responder& responder);
  doc::Members describe(std::span<const swim::MemberInfo> members,
                        const local_api::Page& page) const;
  void wait(const doc::WaitRequest& request, const local_api::Responder& responder);
  MetadataApi& metadata() { return metadata_; }
  void handle(const swim::AgentEvent& event);

 private:
  using Responder = local_api::Responder;

  struct Condition {
    Responder responder;
    std::size_t members = 0;  // minimum number alive
    io::Alarm alarm;          // timeout
  };
  struct PendingQuery {
    Responder responder;
    std::size_t acks = 0;
    std::size_t responses = 0;
  };
  bool require_serf(std::string_view command, const Responder& responder) const;
  void check_conditions();
  void handle_serf(const swim::serf::SerfEvent& event);

  ClusterHost& host_;
  MetadataApi metadata_;
  std::uint64_t next_id_ = 1;
  std::map<std::uint64_t, Condition> conditions_;
  std::map<swim::serf::QueryNumber, PendingQuery> queries_;
};

}  // namespace ginnel::gossip
