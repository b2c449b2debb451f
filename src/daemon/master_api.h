// Answers `ginnel master` and `ginnel hub add|rm|witness|recover` (runtime/control/README.md).
//
// It lives on the loop's thread.
#pragma once
#include <map>
#include <nlohmann/json.hpp>

#include "daemon/control_server/message.h"
#include "io/event_loop.h"
#include "node/node.h"

namespace ginnel::runtime {

class Daemon;

class MasterApi {
 public:
  explicit MasterApi(Daemon& daemon);
  ~MasterApi();
  MasterApi(const MasterApi&) = delete;
  MasterApi& operator=(const MasterApi&) = delete;

  // False: the request has another path.
  bool answer(const control_api::Request& request, const nlohmann::json& body,
              const control_api::Responder& responder);
  void handle(const node::Event& event);

  // Sets `master`, `provisional`, `witnesses` and each hub's `role` in an answer of `status` or
  // `hubs`.
  void complete(nlohmann::json& document) const;

 private:
  using json = nlohmann::json;

  // Somebody waits until the Master has changed the members.
  struct Change {
    control_api::Responder responder;
    election::Wish wish;
    Instant deadline;
  };

  json master_json() const;
  void change(const nlohmann::json& body, Role role, bool takes_part,
              const control_api::Responder& responder);
  void check_changes();
  bool check(const Change& change, Instant now) const;
  void watch(const control_api::Responder& responder);

  Daemon& daemon_;
  io::Alarm alarm_;
  std::vector<Change> changes_;
  std::uint64_t next_ = 1;
  std::map<std::uint64_t, control_api::Responder> watchers_;
};

}  // namespace ginnel::runtime
