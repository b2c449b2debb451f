#include "daemon/api/enroll_api.h"

#include <spdlog/spdlog.h>

#include "base/printable.h"
#include "base/rfc3339.h"
#include "crypto/base64.h"
#include "crypto/dh.h"
#include "daemon/web_ui/tap.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "node/node.h"

namespace ginnel::daemon {
namespace {

std::string end_text(std::uint64_t end) { return end == 0 ? "" : rfc3339(records::to_wall(end)); }

doc::EnrollDevice device_document(const node::OwnedDevice& device) {
  return {.id = device.id.text(),
          .name = device.name,
          .role = device.is_wg_client ? "wg-client" : "peer",
          .end = end_text(device.end),
          .extendable = device.is_extendable};
}

// Only the role's own refusals are written for its holder. Other errors can name nodes and admins.
admin::AdminApi::Done respond_to_holder(const local_api::Responder& responder) {
  return [responder](const admin::Response& response) {
    if (response) return responder.ok(*response);
    const Error& error = response.error();
    if (error.code == Errc::kPermission) return responder.fail(error);
    spdlog::warn("self-enrollment failed: {}", printable(error.text));
    responder.fail({error.code, "the node cannot enroll or extend devices now",
                    "an admin finds the reason in `ginnel log`"});
  };
}

}  // namespace

EnrollApi::EnrollApi(runtime::Engine& engine, admin::AdminApi& admin, WgClientApi& wg_clients)
    : engine_(engine),
      admin_(admin),
      wg_clients_(wg_clients),
      rules_{engine.config().enroll.owner_suffix, engine.config().enroll.tags,
             std::chrono::duration_cast<std::chrono::seconds>(engine.config().enroll.duration)} {}

node::SelfEnrollment EnrollApi::role() {
  node::Node& node = engine_.node();
  return {rules_,           node.admin(),   node.admin_signer(), node.registry(),
          node.authority(), node.self().id, io::now(),           io::wall()};
}

void EnrollApi::list(const doc::EnrollRequest& request, const local_api::Responder& responder) {
  const auto devices = role().devices(request.owner);
  if (!devices) return responder.fail(devices.error());
  doc::EnrollDevices out;
  for (const node::OwnedDevice& device : *devices) out.devices.push_back(device_document(device));
  responder.ok(doc::encode(out));
}

void EnrollApi::invite(const doc::EnrollRequest& request, const local_api::Responder& responder) {
  const auto step = [this, owner = request.owner]() -> admin::Response {
    const auto seed = io::entropy();
    if (!seed) return Fail(seed.error());
    Rng rng(*seed);
    const std::string name = node::SelfEnrollment::generate_name(rng);
    node::SelfEnrollment rules = role();
    const auto token = rules.invite(owner, name);
    if (!token) return Fail(token.error());
    const auto parsed = wire::parse_token(*token);
    if (!parsed) return Fail(Error{Errc::kConfigValue, "the token is too long", ""});
    return doc::encode(doc::EnrollToken{.token = *token,
                                        .name = name,
                                        .expires = end_text(parsed->expiry_seconds),
                                        .end = end_text(*rules.tenure_for(owner).end)});
  };
  admin_.run({}, step, respond_to_holder(responder));
}

// A caller that chose the public key could claim that of a device which this node does not know, so
// the key pair is generated here.
void EnrollApi::add_client(const doc::EnrollRequest& request,
                           const local_api::Responder& responder) {
  const admin::AdminApi::Done done = respond_to_holder(responder);
  if (const auto owned = role().devices(request.owner); !owned) return done(Fail(owned.error()));
  const auto seed = io::entropy();
  if (!seed) return done(Fail(seed.error()));
  Rng rng(*seed);
  const auto secret = crypto::SessionSecret::generate(rng);
  const config::Config::Enroll& settings = engine_.config().enroll;
  const std::string end = end_text(*role().tenure_for(request.owner).end);
  doc::WgExportRequest wanted{.name = node::SelfEnrollment::generate_name(rng),
                              .public_key = crypto::derive_public_key(secret).base64(),
                              .tenure = {request.owner, end},
                              .fallback_dns = settings.fallback_dns};
  if (!settings.gateway.empty()) wanted.via = settings.gateway;
  for (const auto& [key, value] : rules_.tags) wanted.tags.push_back(key + "=" + value);

  const auto on_export = [=, key = crypto::to_base64(secret.bytes())](const std::string& text) {
    if (const auto error = local_api::parse_error_document(text)) return done(Fail(*error));
    const auto exported = doc::decode<doc::WgExport>(text);
    if (!exported) return done(Fail(exported.error()));
    done(doc::encode(doc::EnrollClient{.name = exported->name,
                                       .end = end,
                                       .private_key = key,
                                       .addresses = exported->addresses,
                                       .mtu = exported->mtu,
                                       .dns = exported->dns,
                                       .gateway_key = exported->node.public_key,
                                       .endpoint = exported->node.endpoint,
                                       .allowed_ips = exported->allowed_ips}));
  };
  // The owner can be offboarded, or reach the limit, while the gateway responds.
  const auto may_sign = [this, owner = request.owner] { return role().check_new_device(owner); };
  wg_clients_.add_client_if(may_sign, {wanted, {}}, web_ui::tap(on_export));
}

void EnrollApi::extend(const doc::EnrollRequest& request, const local_api::Responder& responder) {
  const auto step = [this, request]() -> admin::Response {
    const auto device = role().extend(request.owner, Id::parse(request.id).value_or(Id()));
    if (!device) return Fail(device.error());
    return doc::encode(device_document(*device));
  };
  admin_.run({}, step, respond_to_holder(responder));
}

}  // namespace ginnel::daemon
