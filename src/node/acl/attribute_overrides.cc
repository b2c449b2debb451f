#include "node/acl/attribute_overrides.h"

#include "node/wg_clients/wg_client_registry.h"
#include "proto/wire/fields.h"
#include "proto/wire/signing.h"

namespace ginnel::node {
namespace {

// An override is retained until every certificate that lacks it has expired, including those from a
// hub that learned of it a month late.
constexpr Nanoseconds kOverrideRetention = kCertificateLifetime + 30 * 24h;
// Batches writes, since a new node receives all overrides at once.
constexpr Nanoseconds kOverrideStoreDelay = 100ms;

Wall signed_at(const acl::AttributeOverride& attribute) {
  constexpr std::uint64_t kVersionMax = INT64_MAX / 2000;  // avoids time arithmetic overflow
  return Wall{} + std::chrono::microseconds(std::min(attribute.version, kVersionMax));
}

bool has_expired(const acl::AttributeOverride& attribute, Wall wall) {
  return signed_at(attribute) + kOverrideRetention < wall;
}

}  // namespace

// Format: one blob16 per override.
void AttributeOverrides::start(Instant now, ConstBytes stored) {
  for (Reader r(stored); r.remaining() > 0;) {
    const auto attribute = acl::parse_attribute_override(wire::read_blob16(r));
    if (!attribute) return;
    const AttributeOverride* known = trust_.overrides().find(attribute->kind, attribute->id);
    if (known && known->version >= attribute->version) continue;  // see merge_into_backup()
    const auto signer = verify_signer(*attribute, signed_at(*attribute));
    if (signer) apply(now, {*attribute, *signer}, nullptr);
  }
}

void AttributeOverrides::store() {
  store_at_.reset();
  const auto& all = trust_.overrides().all();
  ByteVector bytes(all.size() * (2 + AttributeOverride::kBytesMax));
  Writer w(bytes);
  for (const auto& [key, entry] : all) wire::write_blob16(w, wire::to_bytes(entry.attribute));
  out_.store("overrides", to_vector(w.written()));
}

// --- Signing (hubs)

Result<Id, Error> AttributeOverrides::resolve_target(Instant now, std::string_view peer,
                                                     AttributeOverride::Kind kind) const {
  const bool is_name = kind == AttributeOverride::Kind::kName;
  const auto fail = [&](Errc code, const std::string& reason, std::string hint) {
    const std::string prefix = is_name ? "cannot rename " : "cannot tag ";
    return Fail(Error{code, prefix + std::string(peer) + ": " + reason, std::move(hint)});
  };
  if (own_.uses_shared_secret()) {
    return fail(Errc::kSharedSecret, "certificates are self-signed in a shared-secret network", "");
  }
  if (!config_.hub) {
    return fail(Errc::kNotAHub, "this node is not a hub",
                "run this command on a hub; see `ginnel hubs`");
  }
  if (const KnownWgClient* client = names_->clients().find(peer); client && !is_name) {
    if (client->is_exported()) return client->id(own_.network, client->via);
    return fail(Errc::kUsage, "it is defined in its gateway's ginnel.toml", "change `tags` there");
  }
  auto id = hub_.resolve_member(peer);
  if (!id) return id;
  if (hub_.members().is_revoked(*id))
    return fail(Errc::kUnknownPeer, "the node is revoked", "ginnel nodes");
  if (own_.network_key || !(is_name || id->is_hub())) return id;
  return fail(Errc::kDenied, "this hub does not have the network key", hub_.key_holder_hint(now));
}

std::vector<wire::Tag> AttributeOverrides::tags_of(const Id& id) const {
  if (const AttributeOverride* overridden =
          trust_.overrides().find(AttributeOverride::Kind::kTags, id)) {
    return overridden->tags;
  }
  const Peer* peer = directory_.find(id);
  const PeerRecord* record = id == self_.id ? &self_ : peer ? &peer->record : nullptr;
  const auto chain =
      wire::parse_chain(record ? ConstBytes(record->chain) : hub_.chain_of_member(id));
  return chain ? chain->leaf.tags : std::vector<wire::Tag>();
}

std::vector<wire::Tag> AttributeOverrides::tags_of(KnownWgClient client) const {
  (void)apply_hub_decisions(client, client.via, trust_, hub_.members());
  std::vector<wire::Tag> out;
  for (const auto& [key, value] : client.tags) out.push_back({key, value});
  return out;
}

// A gateway can impersonate its clients, so other nodes ignore tags that a peer gateway lacks.
Result<void, Error> AttributeOverrides::check_client_tags(
    KnownWgClient client, const std::vector<wire::Tag>& tags) const {
  const std::vector<wire::Tag> current = tags_of(client), gateway = tags_of(client.via);
  client.tags.clear();
  for (const wire::Tag& tag : tags) {
    client.tags.emplace_back(tag.key, tag.value);
    if (client.via.is_hub() ||
        std::ranges::count(current, tag) + std::ranges::count(gateway, tag) > 0)
      continue;
    return Fail(
        Error{Errc::kDenied,
              "cannot tag " + client.name + ": its gateway lacks " + tag.key + "=" + tag.value,
              "tag the gateway first, or use a hub as the gateway"});
  }
  if (client.is_valid()) return {};
  return Fail(Error{Errc::kUsage, "a WireGuard client has at most 4 tags of 64 characters",
                    "remove tags with --del KEY"});
}

Result<Id, Error> AttributeOverrides::tag(Instant now, std::string_view peer,
                                          const std::map<std::string, std::string>& set,
                                          const std::vector<std::string>& del) {
  auto id = resolve_target(now, peer, AttributeOverride::Kind::kTags);
  if (!id) return id;
  const KnownWgClient* client = names_->clients().find(peer);
  std::vector<wire::Tag> tags = client ? tags_of(*client) : tags_of(*id);
  for (const std::string& key : del) {
    // Removing an unknown tag is an error, because ignoring a typo would silently leave the node's
    // privileges in place.
    if (std::erase_if(tags, [&](const wire::Tag& tag) { return tag.key == key; }) > 0) continue;
    return Fail(Error{Errc::kUsage, std::string(peer) + " has no tag " + key,
                      "run `ginnel nodes` to list tags"});
  }
  std::erase_if(tags, [&](const wire::Tag& tag) { return set.contains(tag.key); });
  for (const auto& [key, value] : set) tags.push_back({key, value});
  std::ranges::sort(tags);
  if (client) {
    if (auto allowed = check_client_tags(*client, tags); !allowed) return Fail(allowed.error());
  }
  if (wire::are_valid_tags(tags)) return sign(now, {.id = *id, .tags = std::move(tags)});
  return Fail(Error{
      Errc::kUsage,
      "tag limit exceeded: at most 16 tags and 256 bytes in total, with keys of 1 to 64 bytes",
      "remove tags with --del KEY"});
}

// A pending rename also reserves its name.
bool AttributeOverrides::is_name_taken(const std::string& name, const Id& except) const {
  const auto is_reserved = [&](const auto& entry) {
    return entry.second.attribute.name == name && entry.second.attribute.id != except;
  };
  const auto is_wg_client = [&](const auto& entry) {
    return entry.second->wg_client->name == name;
  };
  return trust_.pins().holder_of_name(name).value_or(except) != except ||
         std::ranges::any_of(trust_.overrides().all(), is_reserved) ||
         std::ranges::any_of(sessions_.wg_clients(), is_wg_client) || names_->clients().find(name);
}

Result<Id, Error> AttributeOverrides::rename(Instant now, std::string_view peer,
                                             const std::string& name) {
  auto id = resolve_target(now, peer, AttributeOverride::Kind::kName);
  if (!id) return id;
  if (!wire::is_valid_name(name)) {
    return Fail(Error{Errc::kUsage, "\"" + name + "\" is not a valid name",
                      "use 1 to 63 characters from a-z, 0-9 and -"});
  }
  if (is_name_taken(name, *id)) {
    return Fail(Error{Errc::kNameTaken, "another node is already named " + name,
                      "choose another name, or rename or revoke that node first"});
  }
  return sign(now, {.id = *id, .kind = AttributeOverride::Kind::kName, .name = name});
}

Result<Id, Error> AttributeOverrides::sign(Instant now, AttributeOverride attribute) {
  prune(now);
  const AttributeOverride* last = trust_.overrides().find(attribute.kind, attribute.id);
  attribute.version = wire::next_key_binding_sequence(wall(now), last ? last->version : 0);
  if (!own_.network_key) attribute.signer = own_.chain;
  const ByteVector bytes = attribute.signed_bytes(own_.network);
  attribute.signature = own_.network_key ? crypto::sign(*own_.network_key, bytes)
                                         : crypto::sign(own_.identity, bytes);
  if (!apply(now, {attribute, own_.network_key ? Id() : self_.id}, nullptr)) {
    return Fail(Error{Errc::kInternal,
                      "this hub has reached its limit of tag and name changes per 120 days",
                      "tag new nodes with `ginnel invite --tag` instead"});
  }
  store();
  return attribute.id;
}

// --- Verification (all nodes)

// Returns nullopt if the signature is invalid or the signer was not authorized at `at`.
std::optional<Id> AttributeOverrides::verify_signer(const AttributeOverride& attribute,
                                                    Wall at) const {
  const auto is_signed_by = [&](const auto& key) {
    return crypto::verify(key, attribute.signed_bytes(own_.network), attribute.signature);
  };
  if (attribute.signer.empty())
    return is_signed_by(own_.network) ? std::optional(Id()) : std::nullopt;
  const auto chain = wire::parse_chain(attribute.signer);
  const bool authorized = chain && !chain->issuer && chain->leaf.delegation &&
                          chain->leaf.delegation->may_certify(attribute.id.role()) &&
                          attribute.kind == AttributeOverride::Kind::kTags;
  if (!authorized) return std::nullopt;
  const auto hub = trust_.verify(attribute.signer, at);
  return hub && is_signed_by(hub->identity_key) ? std::optional(hub->id) : std::nullopt;
}

void AttributeOverrides::handle_override(Instant now, const Session& session, ConstBytes body) {
  const auto attribute = acl::parse_attribute_override(body);
  if (!attribute || own_.uses_shared_secret() || !invalid_record_limiter_.allows(now, *session.id))
    return;
  const AttributeOverride* known = trust_.overrides().find(attribute->kind, attribute->id);
  if (known && known->version >= attribute->version) return;
  // Reject versions far in the future, with which a hub could block all later changes.
  const Wall at = signed_at(*attribute);
  if (!attribute->signer.empty() && at > wall(now) + wire::kClockGrace) return;
  // An expired hub could backdate an override, so trust the signing time only when a hub forwards
  // it.
  const auto signer = verify_signer(*attribute, session.id->is_hub() ? at : wall(now));
  if (!signer || !apply(now, {*attribute, *signer}, &session)) {
    return void(invalid_record_limiter_.try_consume(now, *session.id));
  }
  if (!store_at_) store_at_ = now + kOverrideStoreDelay;
}

// A hub retains such an override, or readmitting the node would restore tags that it has lost.
bool AttributeOverrides::is_uncertified(const AttributeOverride& attribute) const {
  if (attribute.kind != AttributeOverride::Kind::kTags) return false;
  const auto last = hub_.last_certificate(attribute.id);
  return last && last->tags != attribute.tags &&
         last->not_before_seconds <= wire::unix_seconds(signed_at(attribute) + kOverrideRetention);
}

bool AttributeOverrides::is_obsolete(Instant now, const OverrideTable::Entry& entry) const {
  return (has_expired(entry.attribute, wall(now)) && !is_uncertified(entry.attribute)) ||
         trust_.revoked().contains(entry.signer) || trust_.revoked().contains(entry.attribute.id);
}

bool AttributeOverrides::apply(Instant now, OverrideTable::Entry entry, const Session* from) {
  const OverrideTable::Key key(entry.attribute.kind, entry.attribute.id);
  if (is_obsolete(now, entry) || !trust_.overrides().put(std::move(entry))) return false;
  out_.forwarding_changed();
  observer_->nodes_changed(now);
  distributor_.publish(key, from);
  distribute(now);
  if (key.second == self_.id) certificate_.handle_overrides_changed(now);
  return true;
}

void AttributeOverrides::prune(Instant now) {
  const auto should_remove = [&](const OverrideTable::Entry& entry) {
    return is_obsolete(now, entry);
  };
  if (!trust_.overrides().remove_if(should_remove)) return;
  out_.forwarding_changed();
  observer_->nodes_changed(now);
  store();
}

void AttributeOverrides::handle_session_up(Instant now, const Session& session) {
  prune(now);
  distributor_.send_all_to(session);
  distribute(now);
}

void AttributeOverrides::distribute(Instant now) {
  distributor_.pump(now, wire::ControlType::kAttributeOverride, [&](const OverrideTable::Key& key) {
    const AttributeOverride* attribute = trust_.overrides().find(key.first, key.second);
    return attribute && !has_expired(*attribute, wall(now)) ? wire::to_bytes(*attribute)
                                                            : ByteVector();
  });
}

void AttributeOverrides::handle_timeout(Instant now) {
  if (store_at_ && *store_at_ <= now) {
    prune(now);
    store();
  }
  distribute(now);
}

}  // namespace ginnel::node
