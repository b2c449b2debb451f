// The rules of the local role that lets people enroll their own devices. See "Self-enrollment" in
// docs/design/authority.md.
//
// The role's holder may be hostile, and chooses only an owner and one of that owner's devices.
// Whatever it asks for, in any order, the admin key signs nothing but:
//
//   - a token for one permanent peer, which expires within kTokenLifetime,
//   - a new WireGuard client,
//   - a later end date for a device that has exactly the role's tags, unless an admin has ever
//     shortened its access.
//
// Each is for an owner who has the role's suffix and is not offboarded, and ends `duration` from
// now. New devices have exactly the role's tags, and a random name.
//
// Every call fails with kPermission if the rules forbid it. That text is meant for the holder.
// Other errors are those of Administration, and may describe the network.
#pragma once
#include "node/admin/administration.h"

namespace ginnel::node {

struct EnrollRules {
  std::string owner_suffix;  // if empty, every call fails
  std::map<std::string, std::string> tags;
  std::chrono::seconds duration{};
  // The rest of the key's limits on records is left for revocations. With a smaller share, a
  // network with one hub would not compact the key's chain; see AdminSigner::compact_chain().
  double key_share = 0.75;
};

struct OwnedDevice {
  Id id;
  std::string name;
  bool is_wg_client = false;
  std::uint64_t end = 0;  // Unix seconds; 0 for never
  bool is_extendable = false;
};

// A view for one call: it holds references, and `now` and `wall` do not advance.
class SelfEnrollment {
 public:
  static constexpr std::chrono::seconds kTokenLifetime = std::chrono::minutes(10);
  // Per owner. Every token counts for a day too, so that one person cannot use up `key_share`.
  static constexpr std::size_t kDevicesMax = 20;

  SelfEnrollment(const EnrollRules& rules, Administration& admin, const AdminSigner& signer,
                 const records::Registry& registry, const records::Authority& authority,
                 const Id& self, Instant now, Wall wall)
      : rules_(rules),
        admin_(admin),
        signer_(signer),
        registry_(registry),
        authority_(authority),
        self_(self),
        now_(now),
        wall_(wall) {}

  // The owner's devices that have exactly the role's tags and are not revoked. Needs no key.
  Result<std::vector<OwnedDevice>, Error> devices(const std::string& owner) const;
  // Whether the owner may have another device. Call it in the step that signs a client.
  Result<void, Error> check_new_device(const std::string& owner) const;
  // The terms of a new device.
  static std::string generate_name(Rng& rng);
  TenureOptions tenure_for(const std::string& owner) const { return {owner, new_end()}; }

  // Returns a token.
  Result<std::string, Error> invite(const std::string& owner, const std::string& name);
  // Signs nothing if the end date would move by less than a day and less than half of `duration`.
  Result<OwnedDevice, Error> extend(const std::string& owner, const Id& id);

 private:
  std::uint64_t new_end() const { return records::to_seconds(wall_ + rules_.duration); }
  Result<void, Error> check_owner(const std::string& owner) const;
  Result<void, Error> check_key() const;
  bool is_offboarded(const std::string& owner) const;
  bool has_role_tags(const NodeTags& tags) const;
  bool is_extendable(const Id& id, std::uint64_t first_end) const;
  bool is_own_key(const records::Key& key) const;
  bool follows_erased_change(const records::Record& change,
                             const std::vector<records::RecordPtr>& kept) const;

  const EnrollRules& rules_;
  Administration& admin_;
  const AdminSigner& signer_;
  const records::Registry& registry_;
  const records::Authority& authority_;
  Id self_;
  Instant now_;
  Wall wall_;
};

}  // namespace ginnel::node
