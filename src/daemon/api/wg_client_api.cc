#include "daemon/api/wg_client_api.h"

#include "base/printable.h"
#include "base/problems.h"
#include "config/route_keys.h"
#include "config/values.h"
#include "daemon/api/wg_choices.h"
#include "daemon/tun/tun_link.h"
#include "io/clock.h"
#include "local_api/admin/calls.h"
#include "local_api/doc/json_util.h"
#include "local_api/http/error_document.h"
#include "local_api/status/peers.h"
#include "node/messaging/message_sender.h"
#include "node/routing/acl/acl_enforcer.h"

namespace ginnel::daemon {
namespace {

using nlohmann::json;
using node::kWgClientChannel;

constexpr Nanoseconds kWgClientCallTimeout = 8s;
// Size and nesting limits for JSON received from other nodes.
constexpr std::size_t kRemoteDocumentBytesMax = std::size_t{64} << 10;
constexpr std::ptrdiff_t kRemoteDocumentBracketsMax = 64;

json parse_remote_document(ConstBytes bytes) {
  const std::string_view text = as_string_view(bytes);
  const auto is_open_bracket = [](char c) { return c == '[' || c == '{'; };
  const bool is_small = text.size() <= kRemoteDocumentBytesMax &&
                        std::ranges::count_if(text, is_open_bracket) <= kRemoteDocumentBracketsMax;
  return is_small ? json::parse(text, nullptr, false) : json();
}

// The overlay plus the routes that this node advertises or uses.
std::vector<Prefix> gateway_ranges(const runtime::Engine& engine) {
  const node::Node& node = engine.node();
  std::vector<Prefix> out = node.local_endpoints().overlay();
  for (const AdvertisedRoute& own : engine.config().routes.advertise) out.push_back(own.range);
  for (const node::RouteEntry& entry : node.routes().entries()) {
    if (is_in_use(node, entry)) out.push_back(entry.range);
  }
  return out;
}

Result<std::vector<std::string>, Error> exported_ranges(const runtime::Engine& engine,
                                                        const doc::WgExportRequest& request) {
  const node::Node& node = engine.node();
  std::vector<Prefix> ranges = gateway_ranges(engine);
  const bool has_exit = std::erase_if(ranges, is_exit) > 0;
  if (request.exit && !has_exit) {
    return Fail(export_usage_error(request,
                                   node.self().name + " is not an exit node and does not use one",
                                   "on " + node.self().name + ": ginnel route add 0.0.0.0/0"));
  }
  if (request.exit) ranges = {kAllIpv4, kAllIpv6};
  std::vector<std::string> out;
  for (const Prefix& range : ranges) out.push_back(range.text());
  return out;
}

Result<std::string, Error> exported_endpoint(const runtime::Engine& engine,
                                             const doc::WgExportRequest& request) {
  if (!request.endpoint.empty()) {
    const auto parsed = config::parse_hub_address(request.endpoint);
    if (parsed && !parsed->key) return request.endpoint;
    return Fail(export_usage_error(request,
                                   "--endpoint " + request.endpoint + " is not a valid HOST:PORT",
                                   "example: --endpoint vpn.example.org:7700"));
  }
  const auto& hub = engine.config().hub;
  if (hub && !hub->public_addresses.empty() && !hub->public_addresses.front().endpoint())
    return config::format_hub_address(hub->public_addresses.front());
  const auto own = engine.node().local_endpoints().wg_client_endpoint();
  if (own && !own->address.is_private() && !own->address.is_loopback()) return own->text();
  const std::string reason = own ? ", only " + own->address.text() : "";
  return Fail(export_usage_error(
      request,
      engine.node().self().name + " has no public address" + reason +
          ", and WireGuard clients cannot use hole punching or relays",
      "add the client on a public node (--via NODE), or forward UDP port " +
          std::to_string(engine.local().port) + " and pass --endpoint HOST:PORT"));
}

bool keeps_key(const doc::WgExportRequest& request) {
  return request.replace && request.public_key.empty();
}

Result<node::WgClientOptions, Error> parse_client(const node::Node& node,
                                                  const doc::WgExportRequest& request) {
  if (!config::is_node_name(request.name)) {
    return Fail(
        export_usage_error(request, "the name must be 1 to 63 characters from a-z, 0-9 and -", ""));
  }
  const auto tags = config::parse_tags(request.tags);
  if (!tags)
    return Fail(export_usage_error(request, "tags must be KEY=VALUE", "example: --tag role=ops"));
  // A key that is kept is looked up when the client is signed, since it may be replaced meanwhile.
  const auto key = keeps_key(request) ? crypto::SessionPublic()
                                      : crypto::SessionPublic::from_base64(request.public_key);
  if (!key) {
    return Fail(export_usage_error(
        request, "invalid WireGuard public key: expected 44 base64 characters", "wg pubkey"));
  }
  const auto tenure = admin::parse_tenure(request.tenure);
  if (!tenure) return Fail(tenure.error());
  const auto gateway = node.resolve(request.via.value_or(node.self().id.text()));
  if (!gateway) return Fail(gateway.error());
  return node::WgClientOptions{request.name, *key, *gateway, wire::to_tags(admin::tag_map(*tags)),
                               *tenure};
}

records::WgChoices inherited_choices(const std::optional<records::WgClientState>& previous,
                                     const Id& gateway) {
  if (!previous || !previous->profile) return {};
  records::WgChoices out = previous->profile->as<records::WgProfile>().choices;
  if (gateway != previous->gateway) out.endpoint.clear();  // it leads to the old gateway
  return out;
}

// Repeating an address that the gateway may have left would put a dead file on record as current.
Result<void, Error> check_inherited_endpoint(const node::Node& node,
                                             const doc::WgExportRequest& request,
                                             const records::WgClientState& previous,
                                             const records::WgChoices& choices) {
  if (!request.endpoint.empty() || choices.endpoint.empty()) return {};
  const std::string current = node::tunnel_change(node, previous).endpoint;
  if (current.empty()) return {};
  return Fail(export_usage_error(request,
                                 "the client was exported with --endpoint " + choices.endpoint +
                                     ", but its gateway is now at " + current,
                                 "add --endpoint auto, or --endpoint HOST:PORT"));
}

// The DNS choices do not concern the gateway.
doc::WgExportRequest request_for_gateway(doc::WgExportRequest request,
                                         const records::WgChoices& choices) {
  request.exit = choices.uses_exit;
  request.endpoint = choices.endpoint;
  request.no_exit = false;
  request.no_dns = false;
  request.fallback_dns.clear();
  return request;
}

// The client works without a profile, and its key is signed by now, so a failure is only a note.
std::optional<std::string> store_profile(node::Node& node, const records::WgClientState& client,
                                         records::WgProfile profile) {
  const std::string consequence = "--replace will not remember these settings: ";
  if (!node.admin().stores_wg_profiles()) {
    const bool has_no_replace = node.authority().uses_shared_secret();
    if (has_no_replace || profile.choices == records::WgChoices()) return std::nullopt;
    return consequence + "storing them needs `ginnel level --raise`";
  }
  profile.id = client.id;
  profile.key = client.key;
  profile.gateway = client.gateway;
  if (!node.admin_signer().check_level(profile)) profile.settings.reset();
  const auto stored = node.admin().set_wg_profile(io::now(), profile);
  if (stored) return std::nullopt;
  if (std::ranges::none_of(profile.allowed_ips, is_exit)) return consequence + stored.error().text;
  return "export the client again, or its DNS queries may bypass the exit node: " +
         stored.error().text;
}

// The client as the policy will see it once it is signed.
acl::Principal future_principal(const node::WgClientOptions& client,
                                const std::optional<records::WgClientState>& previous) {
  if (previous)
    return {.name = previous->name, .tags = previous->tags, .owner = previous->tenure.owner.name};
  acl::Principal out{.name = client.name, .owner = client.tenure.owner.value_or("")};
  for (const wire::Tag& tag : client.tags) out.tags.emplace_back(tag.key, tag.value);
  return out;
}

acl::NetworkPolicy without_exit_nodes(acl::NetworkPolicy policy) {
  for (acl::RouteAssignment& route : policy.routes) std::erase_if(route.ranges, is_exit);
  return policy;
}

// Adds the routes that the policy assigns to the client to those of its gateway.
Result<void, Error> add_assigned_ranges(const node::Node& node, const doc::WgExportRequest& request,
                                        const std::vector<Prefix>& assigned,
                                        std::vector<std::string>& texts) {
  std::vector<Prefix> offered;
  for (const std::string& text : std::exchange(texts, {})) {
    const auto range = Prefix::parse(text);
    if (!range) return Fail(export_usage_error(request, "the gateway sent an invalid range", ""));
    offered.push_back(*range);
  }
  for (const Prefix& range : node::allowed_ips(node, offered, assigned))
    texts.push_back(range.text());
  return {};
}

// Without the key, which sign_client() adds.
records::WgGatewaySettings recorded_settings(const node::Node& node, const Id& gateway,
                                             const records::WgChoices& choices,
                                             const doc::WgExport& settings) {
  records::WgGatewaySettings out{.endpoint = settings.node.endpoint,
                                 .mtu = static_cast<std::uint16_t>(settings.mtu.value_or(0)),
                                 .dns = settings.dns};
  if (choices.endpoint.empty()) return out;
  const std::vector<std::string> own = node::gateway_endpoints(node, gateway);
  out.endpoint = own.empty() ? "" : own.front();
  return out;
}

std::vector<std::string> address_texts(const std::vector<Address>& addresses) {
  std::vector<std::string> out;
  for (const Address& address : addresses) out.push_back(address.text());
  return out;
}

}  // namespace

// The DNS server starts with the first client, so its address is a prediction.
node::OwnExport own_export(const runtime::Engine& engine, const OverlayDns& overlay_dns,
                           const HostView& host) {
  node::OwnExport out{.ranges = gateway_ranges(engine),
                      .dns = {},
                      .mtu = static_cast<std::uint16_t>(tun_mtu(engine.config()))};
  std::erase_if(out.ranges, is_exit);
  const std::vector<Address> addresses = host.tun_addresses();
  if (!overlay_dns.failure() && !addresses.empty())
    out.dns = {addresses.front().text(), overlay_dns.names().domain()};
  return out;
}

Result<doc::WgExport, Error> WgClientApi::gateway_settings(
    const doc::WgExportRequest& request) const {
  const auto endpoint = exported_endpoint(engine_, request);
  if (!endpoint) return Fail(endpoint.error());
  const auto ranges = exported_ranges(engine_, request);
  if (!ranges) return Fail(ranges.error());
  const node::OwnExport own = own_export(engine_, overlay_dns_, host_);
  doc::WgExport out{
      .mtu = own.mtu, .allowed_ips = *ranges, .dns = own.dns, .node = {.endpoint = *endpoint}};
  if (const auto& failure = overlay_dns_.failure()) {
    out.warning = failure->text;
  } else if (own.dns.empty()) {
    out.warning = "DNS for WireGuard clients is unavailable: no TUN device";
  }
  return out;
}

WgClientApi::WgClientApi(runtime::Engine& engine, admin::AdminApi& admin,
                         const OverlayDns& overlay_dns, const HostView& host)
    : engine_(engine), admin_(admin), overlay_dns_(overlay_dns), host_(host) {
  engine_.node().receiver().subscribe(kWgClientChannel, node::KcpStreamKind::kRequests);
}

void WgClientApi::add_client_if(const Precondition& may_sign, const ExportCall& call,
                                const local_api::Responder& responder) {
  node::Node& node = engine_.node();
  auto parsed = parse_client(node, call.request);
  if (!parsed) return responder.fail(parsed.error());
  node::WgClientOptions client = *std::move(parsed);
  const auto previous = call.request.replace ? node.admin().find_client(client.name) : std::nullopt;
  if (previous && !previous->is_orphaned && !call.request.via) client.gateway = previous->gateway;
  const auto choices = merge_choices(call.request, inherited_choices(previous, client.gateway));
  if (!choices) return responder.fail(choices.error());
  if (previous) {
    const auto checked = check_inherited_endpoint(node, call.request, *previous, *choices);
    if (!checked) return responder.fail(checked.error());
  }

  const auto ranges_under = [&](const acl::NetworkPolicy& policy) {
    return node::assigned_ranges(node, policy, future_principal(client, previous));
  };
  const acl::NetworkPolicy& policy = node.access().network().policy();
  std::vector<Prefix> assigned = ranges_under(policy);
  // The gateway sends a client's queries to its exit node only if the profile has a default route.
  // Without a profile, they would bypass the exit node.
  const bool omits_exit =
      std::ranges::any_of(assigned, is_exit) && !node.admin().stores_wg_profiles();
  if (omits_exit) assigned = ranges_under(without_exit_nodes(policy));
  doc::WgExportRequest request = request_for_gateway(call.request, *choices);
  // With an exit node from the policy, the gateway needs none of its own.
  if (std::ranges::any_of(assigned, is_exit)) request.exit = false;

  const OnSettings on_settings = [=, this, &node](Settings settings) {
    if (!settings) return responder.fail(settings.error());
    settings->notes.clear();
    if (previous && !previous->profile) {
      settings->notes.emplace_back(
          "the client's previous settings were not stored, so repeat the command with any that it "
          "needs, such as --exit");
    }
    if (omits_exit) {
      settings->notes.emplace_back(
          "this export lacks the exit node that the policy assigns; run `ginnel level --raise`, "
          "and export the client again");
    }
    const auto added = add_assigned_ranges(node, call.request, assigned, settings->allowed_ips);
    if (!added) return responder.fail(added.error());
    auto of_gateway = recorded_settings(node, client.gateway, *choices, *settings);
    auto profile = apply_choices(call.request, *choices, *settings);
    if (!profile) return responder.fail(profile.error());
    profile->settings = std::move(of_gateway);
    sign_client(call, client, *profile, *settings, may_sign, admin::respond_to(responder));
  };
  if (client.gateway == node.self().id) return on_settings(gateway_settings(request));
  const std::uint64_t id = engine_.next_call_id();
  pending_.emplace(id, on_settings);
  node.messages().request(io::now(), id, client.gateway.text(), kWgClientChannel,
                          bytes_of(doc::encode(request)), kWgClientCallTimeout);
}

// The gateway's settings go only into the profile, which grants nothing. Its key comes from its
// certificate.
void WgClientApi::sign_client(const ExportCall& call, const node::WgClientOptions& options,
                              const records::WgProfile& profile, const doc::WgExport& settings,
                              const Precondition& may_sign, const admin::AdminApi::Done& done) {
  node::Node& node = engine_.node();
  const bool replaces = call.request.replace;
  const auto sign = [=, this, &node]() -> admin::Response {
    if (engine_.disk_error()) return Fail(*engine_.disk_error());
    if (auto allowed = may_sign(); !allowed) return Fail(allowed.error());
    node::WgClientOptions client = options;
    const auto previous =
        keeps_key(call.request) ? node.admin().find_client(client.name) : std::nullopt;
    if (previous) client.key = previous->key;
    const node::Peer* peer = node.directory().find(client.gateway);
    if (!peer && client.gateway != node.self().id)
      return Fail(Error{Errc::kUnknownPeer, "the gateway is no longer a member", "ginnel peers"});
    const node::PeerRecord gateway = peer ? peer->record : node.self();
    const auto added = replaces ? node.admin().rebind_wg_client(io::now(), client)
                                : node.admin().add_wg_client(io::now(), client);
    if (!added) return Fail(added.error());
    doc::WgExport out = settings;
    records::WgProfile current = profile;
    current.settings->key = gateway.session_key;
    if (previous && previous->profile)
      out.notes.push_back(describe_changes(previous->profile->as<records::WgProfile>(), current));
    if (auto note = store_profile(node, *added, current)) out.notes.push_back(*std::move(note));
    out.name = client.name;
    out.public_key = client.key.base64();
    out.addresses = address_texts(added->addresses);
    out.node = {.name = gateway.name,
                .public_key = gateway.session_key.base64(),
                .endpoint = settings.node.endpoint,
                .addresses = address_texts(gateway.addresses)};
    return doc::encode(out);
  };
  // Storing or delivering the record can fail after it was signed.
  const bool existed = node.clients().holder_of_name(options.name).has_value();
  admin_.run(call.credentials, sign, [=, &node](const admin::Response& response) {
    if (response || existed || !node.clients().find(options.name)) return done(response);
    done(Fail(Error{response.error().code, response.error().text,
                    "then run `ginnel revoke " + options.name + "`, and export it again"}));
  });
}

bool WgClientApi::handle(const node::Event& event) {
  if (const auto* completed = std::get_if<node::RequestCompleted>(&event)) {
    const auto caller = pending_.extract(completed->call);
    if (caller) caller.mapped()(read_reply(*completed));
    return !caller.empty();
  }
  const auto* ready = std::get_if<node::RequestReady>(&event);
  if (!ready || ready->channel != kWgClientChannel) return false;
  node::Node& core = engine_.node();
  while (const auto request = core.receiver().take(io::now(), ready->from, kWgClientChannel,
                                                   node::KcpStreamKind::kRequests)) {
    const Settings settings = serve(ready->from, request->data);
    const std::string reply =
        settings ? doc::encode(*settings) : local_api::error_document(settings.error());
    core.messages().reply(io::now(), *request, {.data = bytes_of(reply)});
  }
  return true;
}

WgClientApi::Settings WgClientApi::read_reply(const node::RequestCompleted& completed) const {
  const std::string name = lookup_peer(engine_.node(), completed.peer).name;
  const json reply = completed.reply ? parse_remote_document(*completed.reply) : json();
  if (reply.is_object()) {
    const std::string_view text = as_string_view(*completed.reply);
    if (const auto error = local_api::parse_error_document(text))
      return Fail(Error{error->code, printable(error->text), printable(command_hint(*error))});
    const auto settings = doc::decode<doc::WgExport>(text);
    if (settings && !settings->node.endpoint.empty()) return *settings;
  }
  return Fail(Error{Errc::kUnreachable, "the gateway " + name + " sent no valid response",
                    "retry when it is online, or choose another with --via"});
}

// Changes nothing, but only admins need to know this node's routes.
WgClientApi::Settings WgClientApi::serve(const Id& from, ConstBytes request) const {
  const node::Node& node = engine_.node();
  if (!node.authority().admin_key_of(from) || node.authority().uses_shared_secret()) {
    return Fail(Error{
        Errc::kDenied,
        lookup_peer(node, from).name + " needs an admin key to add a client to " + node.self().name,
        "see `ginnel admin ls`; in a shared-secret network, run this on the gateway"});
  }
  const auto wanted = doc::decode_request<doc::WgExportRequest>(parse_remote_document(request),
                                                                doc::UnknownKeys::kIgnored);
  if (!wanted) return Fail(wanted.error());
  return gateway_settings(*wanted);
}

}  // namespace ginnel::daemon
