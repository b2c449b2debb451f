#include "api/daemon_client/admin_codec.h"

#include <nlohmann/json.hpp>

#include "proto/wire/token.h"
#include "runtime/admin/calls.h"
#include "runtime/store/signing_key_file.h"

namespace ginnel::api {
namespace {

using admin::AdminApi;

// The fields that the library returns, from whichever response has them.
struct AdminTexts {
  std::optional<std::string> token;
  std::optional<std::string> diff;
  std::string toml;
  GINNEL_FIELDS(token, diff, toml)
};

// Saturates instead of overflowing, so that the call rejects an absurd duration.
Nanoseconds admin_duration(std::chrono::seconds duration) {
  return std::clamp<std::chrono::seconds>(duration, -1s, std::chrono::years(100));
}

struct AdminCaller {
  using Call = admin::Response;

  Call operator()(const Invitation& x) const {
    return post("/v1/invite", &AdminApi::sign<admin::invite>,
                doc::InviteRequest{.hub = x.hub,
                                   .ttl = admin_duration(x.ttl),
                                   .uses = x.uses,
                                   .tags = x.tags,
                                   .name = x.name,
                                   .address = x.address,
                                   .ephemeral = x.ephemeral,
                                   .replace = x.replace});
  }

  Call operator()(const AdminRequest::CancelInvite& x) const {
    doc::CancelInviteRequest request{.revoke_nodes = x.revoke_nodes};
    if (x.token.find(wire::kTokenPrefix) == std::string_view::npos) {
      request.id = x.token;
    } else {
      request.token = x.token;
    }
    return post("/v1/invite/cancel", &AdminApi::sign<admin::cancel_invite>, request);
  }

  Call operator()(const AdminRequest::Revoke& x) const {
    return post("/v1/revoke", &AdminApi::sign<admin::revoke>,
                doc::PeerRequest{std::string(x.peer)});
  }

  Call operator()(const AdminRequest::Tag& x) const {
    return post("/v1/nodes/tag", &AdminApi::sign<admin::tag>,
                doc::TagRequest{.peer = std::string(x.peer), .set = x.set, .del = x.del});
  }

  Call operator()(const AdminRequest::Rename& x) const {
    return post("/v1/nodes/rename", &AdminApi::sign<admin::rename>,
                doc::RenameRequest{.peer = std::string(x.peer), .name = std::string(x.name)});
  }

  Call operator()(const AdminRequest::ShowPolicy&) const {
    return send({"/v1/policy", &AdminApi::read<admin::show_policy>, "", "GET"});
  }

  Call operator()(const AdminRequest::DiffPolicy& x) const {
    return post("/v1/policy/diff", &AdminApi::read<admin::diff_policy>,
                doc::PolicyFileRequest{.toml = std::string(x.toml)});
  }

  Call operator()(const AdminRequest::ApplyPolicy& x) const {
    return post(
        "/v1/policy/apply", &AdminApi::sign<admin::apply_policy>,
        doc::PolicyFileRequest{.toml = std::string(x.toml), .trial = admin_duration(x.trial)});
  }

  Call operator()(const AdminRequest::ConfirmPolicy&) const {
    return post("/v1/policy/confirm", &AdminApi::sign<admin::confirm_policy>,
                doc::PolicyIdRequest());
  }

  Call operator()(const AdminRequest::RollbackPolicy& x) const {
    return post("/v1/policy/rollback", &AdminApi::sign<admin::rollback_policy>,
                doc::PolicyIdRequest{.id = std::string(x.id)});
  }

  Call operator()(const AdminRequest::AddKey& x) {
    const auto file = store::SigningKeyFile::read(x.root_key_file);
    const auto key = file ? file->unlock(x.options.root_passphrase) : Fail(file.error());
    if (!key) return Fail(key.error());
    credentials.new_passphrase = x.options.passphrase;
    const auto request = doc::decode_response<doc::RootMessage>(post(
        "/v1/admin/add", &AdminApi::prepare<admin::add_key>, doc::AddKeyRequest{x.options.name}));
    if (!request) return Fail(request.error());
    const auto list =
        admin::sign_request(*key, *request, {node::RootIntent::Action::kAdd, x.options.name});
    if (!list) return Fail(list.error());
    return post("/v1/admin/publish", &AdminApi::publish, *list);
  }

  Call post(const char* path, AdminApi::Handler handler, doc::Field request) const {
    auto body = doc::encode_lossless(doc::WithCredentials<doc::Field>{request, credentials});
    if (!body) return Fail(Error{Errc::kUsage, "an argument is not valid UTF-8", ""});
    return send({path, handler, *std::move(body)});
  }

  const AdminTransport& send;
  doc::Credentials credentials;
};

}  // namespace

void run_embedded(admin::AdminApi& api, const AdminCall& call, const admin::AdminApi::Done& done) {
  (api.*call.handler)(nlohmann::json::parse(call.body, nullptr, false), done);
}

AdminResult run_admin_request(const AdminRequest& request, const AdminTransport& send) {
  AdminCaller caller{send, {.passphrase = std::string(request.passphrase)}};
  const auto texts = doc::decode_response<AdminTexts>(std::visit(caller, request.action));
  if (!texts) return Fail(texts.error());
  if (texts->token) return *texts->token;
  return texts->diff.value_or(texts->toml);
}

}  // namespace ginnel::api
