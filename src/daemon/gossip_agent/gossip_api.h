// Local API and HTTP endpoints of a standalone gossip agent: messages, keys and leave. Delegates
// the rest to ClusterApi. Event loop thread only.
#pragma once
#include <list>
#include <map>
#include <set>

#include "daemon/cluster/cluster_api.h"
#include "io/event_loop.h"
#include "local_api/doc/admin.h"
#include "local_api/doc/calls.h"
#include "local_api/doc/events.h"
#include "local_api/server/message.h"
#include "proto/swim/agent.h"

namespace ginnel::gossip {

class Member;

class GossipApi {
 public:
  explicit GossipApi(Member& member);

  void handle_request(const local_api::Request& request, const local_api::Responder& responder);
  // The HTTP endpoints are unauthenticated and read-only.
  void handle_http_request(const local_api::Request& request,
                           const local_api::Responder& responder);
  void handle(const swim::AgentEvent& event);

 private:
  using Responder = local_api::Responder;

  // A `ginnel msg`, waiting for its streams to finish.
  struct PendingSend {
    Responder responder;
    std::map<swim::StreamId, std::string> open;  // values are member names
    std::vector<Failed> failed;
  };
  // A cluster-wide keyring operation.
  struct KeyChange {
    Responder responder;
    std::size_t members = 0;  // expected responses
    std::size_t responded = 0;
    std::vector<Failed> failed;
    std::map<std::string, std::size_t> holders;  // member count by fingerprint
    std::set<std::string> primaries;
  };

  struct Route {
    std::string_view method;
    std::string_view path;
    void (*handler)(GossipApi&, const local_api::RoutedRequest&);
  };

  template <auto kHandler>
  static void serve(GossipApi& api, const local_api::RoutedRequest& call);
  void dispatch(std::span<const Route> routes, const local_api::Request& request,
                const Responder& responder, const char* hint);
  void kind(const Responder& responder);
  void events(const doc::LinesRequest& request, const Responder& responder);
  void follow_events(const Responder& responder);
  template <bool kIntendsReturn>
  void leave(const doc::DownRequest& request, const Responder& responder);
  void force_leave(const doc::ForceLeaveRequest& request, const Responder& responder);
  void metadata(const Responder& responder);
  void metrics(const Responder& responder);
  void message(const doc::MessageRequest& request, const Responder& responder);
  void complete_send(const swim::SendDone& done);
  void finish_sends();
  template <swim::serf::KeyOp kOp>
  void key(const doc::KeyringRequest& request, const Responder& responder) {
    run_key_op(kOp, request, responder);
  }
  void run_key_op(swim::serf::KeyOp op, const doc::KeyringRequest& request,
                  const Responder& responder);
  void change_local_keys(swim::serf::KeyOp op, ConstBytes key, const Responder& responder);
  void handle_key_response(const swim::serf::QueryResponseReceived& received);
  void finish_key_change(swim::serf::QueryNumber id);
  bool require_raw(std::string_view command, const Responder& responder) const;

  Member& member_;
  ClusterApi cluster_;
  std::vector<Responder> pending_leaves_;  // completed once the member has left
  std::list<PendingSend> pending_;
  std::map<swim::serf::QueryNumber, KeyChange> key_changes_;
};

}  // namespace ginnel::gossip
