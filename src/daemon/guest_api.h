// Answers `ginnel wg export`, and `ginnel revoke` for the guest of another node. Only the node at
// the end of the tunnel can do either. So the call may travel to that node as a request, and that
// node decides (docs/wire/ginnel.md section 25).
//
// It lives on the loop's thread.
#pragma once
#include <nlohmann/json.hpp>

#include "daemon/control_server/message.h"
#include "node/node.h"

namespace ginnel::runtime {

class Daemon;

class GuestApi {
 public:
  explicit GuestApi(Daemon& daemon);

  // False: the request is for another part.
  bool answer(const control_api::Request& request, const nlohmann::json& body,
              const control_api::Responder& responder);
  // True: the event was for this part alone.
  bool handle(const node::Event& event);

 private:
  using Answer = Result<nlohmann::json, Error>;

  void ask(const Id& node, const char* verb, nlohmann::json body,
           const control_api::Responder& responder);
  Answer read_reply(const node::RequestSettled& settled) const;
  Answer serve(const Id& from, ConstBytes request);

  Daemon& daemon_;
  std::map<std::uint64_t, control_api::Responder> waiting_;  // by call
};

}  // namespace ginnel::runtime
