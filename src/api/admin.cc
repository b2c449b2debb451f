// The public Admin handle. check_policy() is in api/embedded/node_factory.cc.
#include <ginnel/admin.h>

#include "api/backend.h"

namespace ginnel {
namespace {

using api::AdminRequest;

Future<Result<std::string, Error>> admin_text(api::Backend* backend, const AdminRequest& request) {
  return api::start_call<std::string>(backend, [&](auto done, const auto& token) {
    backend->administer(request, std::move(done), token);
  });
}

Future<Result<void, Error>> admin_change(api::Backend* backend, const AdminRequest& request) {
  return api::start_call<void>(backend, [&](auto done, const auto& token) {
    backend->administer(request, api::discarding_value<std::string>(std::move(done)), token);
  });
}

}  // namespace

Future<Result<std::string, Error>> Admin::invite(const Invitation& invitation) {
  constexpr std::uint32_t kUsesMax = 100'000;
  if (invitation.uses > 0 && invitation.uses <= kUsesMax && invitation.ttl > 0s &&
      invitation.ttl <= std::chrono::years(1))
    return admin_text(backend_, {invitation, passphrase_});
  return api::start_call<std::string>(backend_, [](const auto& done, const auto&) {
    done(Fail(Error{Errc::kUsage, "invite: uses must be 1 to 100000, and ttl 1 s to 1 year", ""}));
  });
}

Future<Result<void, Error>> Admin::cancel_invite(std::string_view token,
                                                 const CancelInviteOptions& options) {
  return admin_change(
      backend_,
      {AdminRequest::CancelInvite{std::string(token), options.revoke_nodes}, passphrase_});
}

Future<Result<void, Error>> Admin::revoke(const PeerRef& peer) {
  return admin_change(backend_, {AdminRequest::Revoke{std::string(peer.text())}, passphrase_});
}

Future<Result<void, Error>> Admin::tag(const PeerRef& peer, const TagChanges& changes) {
  return admin_change(
      backend_,
      {AdminRequest::Tag{std::string(peer.text()), changes.set, changes.remove}, passphrase_});
}

Future<Result<void, Error>> Admin::rename(const PeerRef& peer, std::string_view name) {
  return admin_change(
      backend_, {AdminRequest::Rename{std::string(peer.text()), std::string(name)}, passphrase_});
}

Future<Result<std::string, Error>> Admin::policy() {
  return admin_text(backend_, {AdminRequest::ShowPolicy{}});
}

Future<Result<std::string, Error>> Admin::diff_policy(std::string_view toml) {
  return admin_text(backend_, {AdminRequest::DiffPolicy{std::string(toml)}});
}

Future<Result<void, Error>> Admin::apply_policy(std::string_view toml,
                                                const ApplyPolicyOptions& options) {
  const AdminRequest request{AdminRequest::ApplyPolicy{std::string(toml), options.trial},
                             passphrase_};
  return api::start_call<void>(backend_, [&](auto done, const auto& token) {
    const auto remember = [backend = backend_,
                           done = std::move(done)](const Result<std::string, Error>& id) {
      if (!id) return done(Fail(id.error()));
      backend->set_applied_policy(*id);
      done({});
    };
    backend_->administer(request, remember, token);
  });
}

Future<Result<void, Error>> Admin::confirm_policy() {
  return admin_change(
      backend_,
      {AdminRequest::ConfirmPolicy{backend_ ? backend_->applied_policy() : ""}, passphrase_});
}

Future<Result<void, Error>> Admin::rollback_policy(const RollbackPolicyOptions& options) {
  return admin_change(backend_, {AdminRequest::RollbackPolicy{options.id}, passphrase_});
}

Future<Result<void, Error>> Admin::add_key(std::string_view root_key_file,
                                           const AdminKeyOptions& options) {
  return admin_change(backend_, {AdminRequest::AddKey{std::string(root_key_file), options}});
}

}  // namespace ginnel
