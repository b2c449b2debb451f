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
  return node->node.admin(text_or_empty(passphrase));
}

}  // namespace
}  // namespace ginnel::c

using namespace ginnel::c;

extern "C" {

ginnel_future* ginnel_admin_invite(ginnel_node* node, const ginnel_invitation* invitation) {
  ginnel_invitation from{};
  const bool is_valid = !invitation || copy_versioned_struct(invitation, sizeof from.size, from);
  return start_future(
      node && is_valid,
      [&] { return admin_of(node, from.passphrase).invite(to_invitation(from).value()); },
      present_text);
}

ginnel_future* ginnel_admin_cancel_invite(ginnel_node* node, const char* token, int revoke_nodes,
                                          const char* passphrase) {
  return start_future(node && token, [&] {
    return admin_of(node, passphrase).cancel_invite(token, revoke_nodes != 0);
  });
}

ginnel_future* ginnel_admin_revoke(ginnel_node* node, const char* peer, const char* passphrase) {
  return start_future(node && peer, [&] { return admin_of(node, passphrase).revoke(peer); });
}

ginnel_future* ginnel_admin_tag(ginnel_node* node, const char* peer, const char* const* set,
                                const char* const* del, const char* passphrase) {
  return start_future(node && peer, [&] {
    return admin_of(node, passphrase).tag(peer, to_tag_map(set).value(), to_strings(del));
  });
}

ginnel_future* ginnel_admin_rename(ginnel_node* node, const char* peer, const char* name,
                                   const char* passphrase) {
  return start_future(node && peer && name,
                      [&] { return admin_of(node, passphrase).rename(peer, name); });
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

ginnel_future* ginnel_admin_apply_policy(ginnel_node* node, const char* toml, int64_t trial_ms,
                                         const char* passphrase) {
  return start_future(node && toml && trial_ms >= 0, [&] {
    return admin_of(node, passphrase)
        .apply_policy(toml,
                      std::chrono::ceil<std::chrono::seconds>(std::chrono::milliseconds(trial_ms)));
  });
}

ginnel_future* ginnel_admin_confirm_policy(ginnel_node* node, const char* passphrase) {
  return start_future(node, [&] { return admin_of(node, passphrase).confirm_policy(); });
}

ginnel_future* ginnel_admin_rollback_policy(ginnel_node* node, const char* id,
                                            const char* passphrase) {
  return start_future(
      node, [&] { return admin_of(node, passphrase).rollback_policy(text_or_empty(id)); });
}

ginnel_future* ginnel_admin_add_key(ginnel_node* node, const char* root_key_file,
                                    const char* root_passphrase, const char* name,
                                    const char* passphrase) {
  return start_future(node && root_key_file, [&] {
    return node->node.admin().add_key(root_key_file,
                                      {.name = text_or_empty(name),
                                       .passphrase = text_or_empty(passphrase),
                                       .root_passphrase = text_or_empty(root_passphrase)});
  });
}

}  // extern "C"
