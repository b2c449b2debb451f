// The steps of UPnP: the description, the external address, and the mapping. The mapping comes
// last, so that no later failure leaves one behind.
#include "proto/portmap/mapper.h"

namespace ginnel::portmap {
namespace {

constexpr std::size_t kHttpOk = 200;
// The errors of AddPortMapping, in the specification of WANIPConnection.
constexpr std::size_t kInvalidArgs = 402;  // some routers say this in place of 725
constexpr std::size_t kActionNotAuthorized = 606;
constexpr std::size_t kConflictInMappingEntry = 718;
constexpr std::size_t kOnlyPermanentLeasesSupported = 725;
// After so many ports that other hosts have, the attempt has failed.
constexpr int kConflictsMax = 8;

// Each host has its own sequence, the same in each run: after a crash it finds its mapping again.
std::uint16_t next_port(const Wish& wish) {
  constexpr std::uint32_t kFirst = 1024;
  const std::uint32_t stride = 1 + wish.host.address.v4_value() % 256;
  return static_cast<std::uint16_t>(kFirst + (wish.external_port + stride) % (65536 - kFirst));
}

}  // namespace

Request Mapper::http_request() const {
  if (step_ == Step::kDescribe) {
    return {attempt_.description.server, encode_get(attempt_.description), true};
  }
  const Service& service = attempt_.services.front();
  const Endpoint& to = service.control.server;
  if (step_ == Step::kAskAddress) return {to, encode_get_address(service), true};
  if (step_ == Step::kMap) return {to, encode_add_mapping(service, wish_), true};
  if (step_ == Step::kAskOwner) return {to, encode_get_mapping(service, wish_), true};
  return {to, encode_delete_mapping(service, wish_), true};
}

void Mapper::handle_http(Instant now, const std::optional<HttpAnswer>& answer) {
  if (!is_by_http() || step_ == Step::kRest || step_ == Step::kOver) return;
  if (step_ == Step::kRelease) return end();
  if (!answer) return failed(now, "its UPnP service does not answer");
  if (step_ == Step::kDescribe) return handle_description(now, *answer);
  if (step_ == Step::kAskAddress) return handle_upnp_address(now, *answer);
  if (step_ == Step::kAskOwner) return handle_upnp_owner(now, *answer);
  handle_upnp_mapping(now, *answer);
}

void Mapper::handle_description(Instant now, const HttpAnswer& answer) {
  attempt_.services = parse_description(answer.body, attempt_.description.server);
  if (attempt_.services.empty()) return failed(now, "it has no UPnP service for that");
  begin(now, Step::kAskAddress);
}

// A DSL router has a service for IP and one for PPP, and only one of them is connected.
void Mapper::handle_upnp_address(Instant now, const HttpAnswer& answer) {
  const auto address = Address::parse(element_text(answer.body, "NewExternalIPAddress"));
  if (address && take_address(*address)) return begin(now, Step::kMap);
  if (attempt_.services.size() == 1) return failed(now, "it has no external address");
  attempt_.services.erase(attempt_.services.begin());
  begin(now, Step::kAskAddress);
}

void Mapper::handle_upnp_mapping(Instant now, const HttpAnswer& answer) {
  if (answer.status == kHttpOk) return granted(now, options_.lease_seconds);
  const auto error = leading_number(element_text(answer.body, "errorCode")).value_or(answer.status);
  if (error == kActionNotAuthorized) return failed(now, "its settings do not allow it");
  if (error == kConflictInMappingEntry) return begin(now, Step::kAskOwner);
  if ((error == kOnlyPermanentLeasesSupported || error == kInvalidArgs) && wish_.seconds != 0) {
    wish_.seconds = 0;
    return begin(now, Step::kMap);
  }
  failed(now, std::string("UPnP error ").append(std::to_string(error)));
}

// A router may call our own mapping a conflict. Another port at each renewal would fill its table.
void Mapper::handle_upnp_owner(Instant now, const HttpAnswer& answer) {
  const auto address = Address::parse(element_text(answer.body, "NewInternalClient"));
  const auto port = leading_number(element_text(answer.body, "NewInternalPort"));
  if (address == lan().host.address && port == lan().host.port) {
    return granted(now, options_.lease_seconds);
  }
  attempt_.is_granted = false;
  if (++attempt_.conflicts >= kConflictsMax) return failed(now, "the ports are taken or forbidden");
  wish_.external_port = next_port(wish_);
  begin(now, Step::kMap);
}

}  // namespace ginnel::portmap
