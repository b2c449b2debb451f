// Parses the input as the body of a record and as a settings file. Valid settings must re-encode
// to the same bytes, and all their names must be servable.
#include "base/assert.h"
#include "daemon/dns/name_table.h"
#include "daemon/dns/settings_file.h"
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
    const auto response = names.lookup(name);
    GINNEL_ASSERT(response || !names.split_resolvers(name).empty());
    if (response) (void)dns::write_response(any, *response, dns::Transport::kTcp);
  }
  return true;
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const ConstBytes input = std::as_bytes(std::span(data, size));
  (void)check_message(input);
  const auto settings = daemon::load_dns_settings(as_string_view(input));
  if (settings && settings->problem().empty())
    GINNEL_ASSERT(check_message(wire::to_bytes(*settings)));
  return 0;
}
