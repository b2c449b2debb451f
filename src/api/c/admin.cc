// C API: administration.
#include "api/c/futures.h"

namespace ginnel::c {
namespace {

std::optional<Invitation> to_invitation(const ginnel_invitation& from) {
  const auto tags = to_tag_map(from.tags);
  if (!tags) return std::nullopt;
  Invitation out{.hub = from.hub != 0,
                 .name = text_or_empty(from.name),
                 .tags = *tags,
                 .ephemeral = from.ephemeral != 0,
                 .replace = text_or_empty(from.replace),
                 .address = text_or_empty(from.address)};
  if (from.uses != 0) out.uses = from.uses;
  if (from.ttl_ms != 0) out.ttl = std::chrono::ceil<std::chrono::seconds>(to_timeout(from.ttl_ms));
  return out;
}

Admin admin_of(ginnel_node* node, const char* passphrase) {
  return node->node.admin({.passphrase = text_or_empty(passphrase)});
}

// Throws if `options` is invalid.
Admin admin_of(ginnel_node* node, const ginnel_admin_options* options) {
  return admin_of(node, read_struct(options).value().passphrase);
}

}  // namespace
}  // namespace ginnel::c

using namespace ginnel::c;

extern "C" {

ginnel_future* ginnel_admin_invite(ginnel_node* node, const ginnel_invitation* invitation) {
  const auto from = read_struct(invitation);
  return start_future(
      node && from,
      [&] { return admin_of(node, from->passphrase).invite(to_invitation(*from).value()); },
      present_text);
}

ginnel_future* ginnel_admin_cancel_invite(ginnel_node* node, const char* token,
                                          const ginnel_cancel_invite_options* options) {
  const auto from = read_struct(options);
  return start_future(node && token && from, [&] {
    return admin_of(node, from->passphrase)
        .cancel_invite(token, {.revoke_nodes = from->revoke_nodes != 0});
  });
}

ginnel_future* ginnel_admin_revoke(ginnel_node* node, const char* peer,
                                   const ginnel_admin_options* options) {
  return start_future(node && peer, [&] { return admin_of(node, options).revoke(peer); });
}

ginnel_future* ginnel_admin_tag(ginnel_node* node, const char* peer,
                                const ginnel_tag_changes* changes,
                                const ginnel_admin_options* options) {
  return start_future(node && peer,
                      [&] { return admin_of(node, options).tag(peer, to_tag_changes(changes)); });
}

ginnel_future* ginnel_admin_rename(ginnel_node* node, const char* peer, const char* name,
                                   const ginnel_admin_options* options) {
  return start_future(node && peer && name,
                      [&] { return admin_of(node, options).rename(peer, name); });
}

int ginnel_check_policy(const char* toml, ginnel_error* error) {
  return call(toml, error, [&] { return ginnel::check_policy(toml); });
}

ginnel_future* ginnel_admin_policy(ginnel_node* node) {
  return start_future(node, [&] { return node->node.admin().policy(); }, present_text);
}

ginnel_future* ginnel_admin_diff_policy(ginnel_node* node, const char* toml) {
  return start_future(
      node && toml, [&] { return node->node.admin().diff_policy(toml); }, present_text);
}

ginnel_future* ginnel_admin_apply_policy(ginnel_node* node, const char* toml,
                                         const ginnel_apply_policy_options* options) {
  const auto from = read_struct(options);
  return start_future(node && toml && from && from->trial_ms >= 0, [&] {
    const auto trial = std::chrono::ceil<std::chrono::seconds>(to_timeout(from->trial_ms));
    return admin_of(node, from->passphrase).apply_policy(toml, {.trial = trial});
  });
}

ginnel_future* ginnel_admin_confirm_policy(ginnel_node* node, const ginnel_admin_options* options) {
  return start_future(node, [&] { return admin_of(node, options).confirm_policy(); });
}

ginnel_future* ginnel_admin_rollback_policy(ginnel_node* node,
                                            const ginnel_rollback_policy_options* options) {
  const auto from = read_struct(options);
  return start_future(node && from, [&] {
    return admin_of(node, from->passphrase).rollback_policy({.id = text_or_empty(from->id)});
  });
}

ginnel_future* ginnel_admin_add_key(ginnel_node* node, const char* root_key_file,
                                    const ginnel_admin_key_options* options) {
  const auto from = read_struct(options);
  return start_future(node && root_key_file && from, [&] {
    return node->node.admin().add_key(root_key_file,
                                      {.name = text_or_empty(from->name),
                                       .passphrase = text_or_empty(from->passphrase),
                                       .root_passphrase = text_or_empty(from->root_passphrase)});
  });
}

}  // extern "C"
