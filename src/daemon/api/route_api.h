// Handles `ginnel route ls|add|accept|rm`. Changes are written to ginnel.toml and applied by
// reloading. Event loop thread only.
#pragma once
#include <ginnel/id.h>

#include <deque>

#include "config/config.h"
#include "daemon/api/daemon_services.h"
#include "local_api/doc/paths.h"
#include "local_api/server/message.h"
#include "runtime/engine/engine.h"

namespace ginnel::daemon {

class RouteApi {
 public:
  RouteApi(runtime::Engine& engine, HostView& host,
           std::function<Result<config::ReloadPlan, Error>()> reload)
      : engine_(engine), host_(host), reload_(std::move(reload)) {}

  void list(const local_api::Responder& responder);
  void add_route(const doc::RouteChange& request, const local_api::Responder& responder);
  void accept_route(const doc::RouteChange& request, const local_api::Responder& responder);
  void remove_route(const doc::RouteChange& request, const local_api::Responder& responder);
  // `broken` is the result of NetworkPlanner::broken().
  std::vector<doc::Route> route_rows(const std::map<Prefix, Error>& broken) const;
  // Returns nullopt if no exit node is configured.
  std::optional<doc::Exit> exit_status(const std::map<Prefix, Error>& broken) const;

  struct Explanation {
    doc::RouteLookup route;
    std::optional<Id> router;
  };
  // Describes where packets for an address go. Returns nullopt if `target` is not an address
  // outside the overlay.
  std::optional<Explanation> explain(const std::string& target) const;

 private:
  using Routes = config::Config::Routes;
  using EditResult = Result<void, Error>;
  enum class Edit : std::uint8_t { kAdd, kAccept, kRemove };
  using Done = std::function<void(const EditResult&)>;
  struct Change {
    Edit edit;
    doc::RouteChange request;
    local_api::Responder responder;
  };
  // The text of ginnel.toml.
  struct Rewrite {
    std::string before, after;
  };

  doc::RouteList listing() const;
  void respond(const Result<bool, Error>& changed, const local_api::Responder& responder) const;
  EditResult add(const doc::RouteChange& request, Routes& routes) const;
  EditResult accept(const doc::RouteChange& request, Routes& routes) const;
  EditResult remove(const doc::RouteChange& request, Routes& routes) const;
  Result<std::string, Error> find_sole_router(const AcceptRule& rule) const;
  void enqueue(Change change);
  void start_change();
  // `changed` is true if the configured routes changed.
  void finish_change(const Result<bool, Error>& changed);
  Result<Rewrite, Error> plan_rewrite(const Routes& routes) const;
  void apply(const Rewrite& rewrite, const std::function<void()>& on_applied);
  void roll_back(const Rewrite& rewrite, Error failure);
  // Errors: kConflict (the file no longer contains `rewrite.before`), and those of writing.
  void write_config(Rewrite rewrite, Done done);

  runtime::Engine& engine_;
  HostView& host_;
  std::function<Result<config::ReloadPlan, Error>()> reload_;
  std::deque<Change> changes_;  // only the first is in progress, since each rewrites the file
};

}  // namespace ginnel::daemon
