// Resolves the names of the policy's DNS settings for `policy test` and `why`, from the table that
// the DNS server uses. Event loop thread only.
#pragma once
#include <list>

#include "daemon/overlay_dns/overlay_dns.h"
#include "local_api/doc/policy.h"

namespace ginnel::daemon {

class NameLookup {
 public:
  // Beyond this many, a name in a split domain counts as unanswered.
  static constexpr std::size_t kQueriesMax = 16;

  struct Answer {
    std::string name;
    std::string alias_of{};
    std::vector<Endpoint> resolvers{};  // for a name in a split domain
    std::vector<Address> addresses{};
    bool is_unanswered = false;  // this node could not get a response from `resolvers`

    doc::NameLookup document() const;
  };
  // Receives nullopt for an address, a member, and any other name that the settings do not cover.
  using Done = std::function<void(const std::optional<Answer>&)>;

  NameLookup(runtime::Engine& engine, const OverlayDns& dns) : engine_(engine), dns_(dns) {}

  // Without asking a split domain's resolvers.
  std::optional<Answer> find(const std::string& text) const;
  // Calls `done` at once, unless it has to ask them. Destruction cancels the call.
  void resolve(const std::string& text, const Done& done);
  // The members that a large network must look up first, as for node::Lookup.
  std::vector<std::string> members_behind(const std::string& text) const;

 private:
  void query(const Answer& answer, dns::Family family, const Done& done);

  runtime::Engine& engine_;
  const OverlayDns& dns_;
  ResolverHealth health_;
  std::list<std::unique_ptr<UpstreamQuery>> queries_;
};

}  // namespace ginnel::daemon
