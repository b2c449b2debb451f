#include "api/daemon_client/admin_codec.h"

#include "api/daemon_client/json_codec.h"
#include "proto/wire/token.h"
#include "runtime/admin/calls.h"
#include "runtime/local_api/json_util.h"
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

AdminCall encode_action(const Invitation& x) {
  return {"/v1/invite",
          &AdminApi::sign<admin::invite>,
          {{"hub", x.hub},
           {"uses", x.uses},
           {"ttl", x.ttl.count()},
           {"name", x.name},
           {"tags", x.tags},
           {"ephemeral", x.ephemeral},
           {"replace", x.replace}}};
}

AdminCall encode_action(const AdminRequest::CancelInvite& x) {
  const bool is_token = x.token.find(wire::kTokenPrefix) != std::string_view::npos;
  return {"/v1/invite/cancel",
          &AdminApi::sign<admin::cancel_invite>,
          {{is_token ? "token" : "id", x.token}, {"revoke_nodes", x.revoke_nodes}}};
}

AdminCall encode_action(const AdminRequest::Revoke& x) {
  return {"/v1/revoke", &AdminApi::sign<admin::revoke>, {{"peer", x.peer}}};
}

AdminCall encode_action(const AdminRequest::Tag& x) {
  return {"/v1/nodes/tag",
          &AdminApi::sign<admin::tag>,
          {{"peer", x.peer}, {"set", x.set}, {"del", x.del}}};
}

AdminCall encode_action(const AdminRequest::Rename& x) {
  return {"/v1/nodes/rename", &AdminApi::sign<admin::rename>, {{"peer", x.peer}, {"name", x.name}}};
}

AdminCall encode_action(const AdminRequest::ShowPolicy&) {
  return {"/v1/policy", &AdminApi::read<admin::show_policy>, {}, "GET"};
}

AdminCall encode_action(const AdminRequest::DiffPolicy& x) {
  return {"/v1/policy/diff", &AdminApi::read<admin::diff_policy>, {{"toml", x.toml}}};
}

AdminCall encode_action(const AdminRequest::ApplyPolicy& x) {
  return {"/v1/policy/apply",
          &AdminApi::sign<admin::apply_policy>,
          {{"toml", x.toml}, {"trial", x.trial.count()}}};
}

AdminCall encode_action(const AdminRequest::ConfirmPolicy&) {
  return {"/v1/policy/confirm", &AdminApi::sign<admin::confirm_policy>, {}};
}

AdminCall encode_action(const AdminRequest::RollbackPolicy& x) {
  return {"/v1/policy/rollback", &AdminApi::sign<admin::rollback_policy>, {{"id", x.id}}};
}

Result<AdminCall, Error> encode_action(const AdminRequest::AddKey& x) {
  const auto file = store::SigningKeyFile::read(x.root_key_file);
  const auto key = file ? file->unlock(x.options.root_passphrase) : Fail(file.error());
  if (!key) return Fail(key.error());
  return AdminCall{"/v1/admin/add",
                   &AdminApi::add_key,
                   {{"root_key", crypto::to_base64(key->bytes())},
                    {"name", x.options.name},
                    {"new_passphrase", x.options.passphrase}}};
}

}  // namespace

Result<AdminCall, Error> to_admin_call(const AdminRequest& request) {
  auto out = std::visit(
      [](const auto& action) -> Result<AdminCall, Error> { return encode_action(action); },
      request.action);
  if (!out) return out;
  out->body["passphrase"] = request.passphrase;
  if (!serialize_body(out->body))
    return Fail(Error{Errc::kUsage, "an argument is not valid UTF-8", ""});
  return out;
}

AdminResult to_admin_result(const admin::Response& response) {
  const auto texts = doc::decode_response<AdminTexts>(response);
  if (!texts) return Fail(texts.error());
  if (texts->token) return *texts->token;
  return texts->diff.value_or(texts->toml);
}

}  // namespace ginnel::api
