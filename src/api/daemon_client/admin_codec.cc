#include "api/daemon_client/admin_codec.h"

#include <nlohmann/json.hpp>

#include "local_api/admin/calls.h"
#include "proto/wire/token.h"
#include "store/signing_key_file.h"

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
  void operator()(const Invitation& x) const {
    post("/v1/invite", &AdminApi::sign<admin::invite>,
         doc::InviteRequest{.hub = x.hub,
                            .ttl = admin_duration(x.ttl),
                            .uses = x.uses,
                            .tags = x.tags,
                            .name = x.name,
                            .address = x.address,
                            .ephemeral = x.ephemeral,
                            .replace = x.replace});
  }

  void operator()(const AdminRequest::CancelInvite& x) const {
    doc::CancelInviteRequest request{.revoke_nodes = x.revoke_nodes};
    if (!x.token.contains(wire::kTokenPrefix)) {
      request.id = x.token;
    } else {
      request.token = x.token;
    }
    post("/v1/invite/cancel", &AdminApi::sign<admin::cancel_invite>, request);
  }

  void operator()(const AdminRequest::Revoke& x) const {
    post("/v1/revoke", &AdminApi::sign<admin::revoke>, doc::RevokeRequest{x.peer});
  }

  void operator()(const AdminRequest::Tag& x) const {
    post("/v1/nodes/tag", &AdminApi::sign<admin::tag>,
         doc::TagRequest{.peer = x.peer, .set = x.set, .del = x.del});
  }

  void operator()(const AdminRequest::Rename& x) const {
    post("/v1/nodes/rename", &AdminApi::sign<admin::rename>,
         doc::RenameRequest{.peer = x.peer, .name = x.name});
  }

  void operator()(const AdminRequest::ShowPolicy&) const {
    send({"/v1/policy", &AdminApi::read<admin::show_policy>, "", "GET"}, done);
  }

  void operator()(const AdminRequest::DiffPolicy& x) const {
    post("/v1/policy/diff", &AdminApi::read<admin::diff_policy>,
         doc::PolicyFileRequest{.toml = x.toml});
  }

  void operator()(const AdminRequest::ApplyPolicy& x) const {
    post("/v1/policy/apply", &AdminApi::sign<admin::apply_policy>,
         doc::PolicyFileRequest{.toml = x.toml, .trial = admin_duration(x.trial)});
  }

  void operator()(const AdminRequest::ConfirmPolicy& x) const {
    post("/v1/policy/confirm", &AdminApi::sign<admin::confirm_policy>,
         doc::PolicyIdRequest{.id = x.id});
  }

  void operator()(const AdminRequest::RollbackPolicy& x) const {
    post("/v1/policy/rollback", &AdminApi::sign<admin::rollback_policy>,
         doc::PolicyIdRequest{.id = x.id});
  }

  void operator()(const AdminRequest::AddKey& x) {
    const auto file = store::SigningKeyFile::read(x.root_key_file);
    auto key = file ? file->unlock(x.options.root_passphrase) : Fail(file.error());
    if (!key) return done(Fail(key.error()));
    credentials.new_passphrase = x.options.passphrase;
    AdminCaller first = *this;
    // The key is shared because callbacks are copied.
    first.done =
        [second = *this, name = x.options.name,
         root = std::make_shared<decltype(key)>(std::move(key))](const admin::Response& response) {
          const auto request = doc::decode_response<doc::RootMessage>(response);
          if (!request) return second.done(Fail(request.error()));
          const auto list =
              admin::sign_request(**root, *request, {node::RootIntent::Action::kAdd, name});
          if (!list) return second.done(Fail(list.error()));
          second.post("/v1/admin/publish", &AdminApi::publish, *list);
        };
    first.post("/v1/admin/add", &AdminApi::create_key<admin::add_key>,
               doc::AddKeyRequest{x.options.name});
  }

  void post(const char* path, AdminApi::Handler handler, doc::Field request) const {
    auto body = doc::encode_lossless(doc::WithCredentials<doc::Field>{request, credentials});
    if (!body) return done(Fail(Error{Errc::kUsage, "an argument is not valid UTF-8", ""}));
    send({path, handler, *std::move(body)}, done);
  }

  AdminTransport send;
  AdminDone done;
  doc::Credentials credentials;
};

}  // namespace

void run_embedded(admin::AdminApi& api, const AdminCall& call, const admin::AdminApi::Done& done) {
  (api.*call.handler)(nlohmann::json::parse(call.body, nullptr, false), done);
}

void run_admin_request(const AdminRequest& request, const AdminTransport& send,
                       const AdminDone& done) {
  const bool is_apply = std::holds_alternative<AdminRequest::ApplyPolicy>(request.action);
  const auto extract_text = [done, is_apply](const admin::Response& response) {
    if (is_apply) {
      const auto change = doc::decode_response<doc::PolicyChange>(response);
      if (!change) return done(Fail(change.error()));
      return done(change->policy.id);
    }
    const auto texts = doc::decode_response<AdminTexts>(response);
    if (!texts) return done(Fail(texts.error()));
    done(texts->token.value_or(texts->diff.value_or(texts->toml)));
  };
  std::visit(AdminCaller{send, extract_text, {.passphrase = request.passphrase}}, request.action);
}

}  // namespace ginnel::api
