// Parses the input as encoded DNS settings and as a policy file. What is valid must survive
// encoding and formatting, and all its names must be servable.
#include "base/assert.h"
#include "config/policy_file.h"
#include "daemon/dns/name_table.h"
#include "proto/wire/signing.h"

using namespace ginnel;

static bool check_message(ConstBytes bytes) {
  const auto message = wire::parse_dns_settings(bytes);
  if (!message) return false;
  GINNEL_ASSERT(equal(wire::to_bytes(*message), bytes));
  const daemon::NameTable names("home", {.settings = *message});
  dns::Query any;
  any.wire_name.resize(1);
  any.type = 255;
  for (const std::string& name : names.routing_domains()) {
    auto response = names.lookup(name);
    // A wildcard routes its parent domain here, but answers only for the names below it.
    if (!response) response = names.lookup("*." + name);
    GINNEL_ASSERT(response || !names.split_resolvers(name).empty());
    if (response) (void)dns::write_response(any, *response, dns::Transport::kTcp);
    (void)message->wildcard_for("a.b." + name);
  }
  return true;
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const ConstBytes input = std::as_bytes(std::span(data, size));
  (void)check_message(input);
  const auto policy = config::load_policy(as_string_view(input));
  if (!policy) return 0;
  GINNEL_ASSERT(check_message(wire::to_bytes(policy->dns)));
  GINNEL_ASSERT(acl::parse_network_policy(wire::to_bytes(*policy)).value() == *policy);
  GINNEL_ASSERT(config::load_policy(config::policy_toml(*policy)).value() == *policy);
  for (const std::string& name : policy->names()) (void)policy->routes_for({.name = name});
  return 0;
}
