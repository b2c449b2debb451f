// Run-time key management (memberlist's Keyring).
#include <ginnel/memberlist.h>

#include "api/memberlist/memberlist_impl.h"
#include "api/memberlist/memberlist_options.h"

namespace ginnel::gossip {
namespace {

using KeyRingOp = std::function<Result<void, swim::KeyError>(swim::KeyRing&, crypto::AesKey)>;

std::string_view key_error_message(swim::KeyError error) {
  switch (error) {
    case swim::KeyError::kNoSuchKey: return "key not found";
    case swim::KeyError::kPrimaryKey:
      return "cannot remove the primary key; switch to another key first";
    case swim::KeyError::kRingFull: return "keyring is full (max 16 keys)";
  }
  return "";
}

Result<void, Error> change_key(MemberlistImpl& impl, std::string_view operation,
                               std::span<const std::byte> bytes, const KeyRingOp& change) {
  auto key = parse_key(bytes);
  if (!key) return Fail(key.error());
  return impl.run(operation, [&](swim::Agent& agent, Instant) -> Result<void, Error> {
    const auto result = change(agent.keys(), *std::move(key));
    if (result) return {};
    const std::string reason(key_error_message(result.error()));
    return Fail(Error{Errc::kRefused, std::string(operation) + ": " + reason, ""});
  });
}

}  // namespace

Result<void, Error> Memberlist::add_key(std::span<const std::byte> key) {
  return change_key(*impl_, "add_key", key, [](swim::KeyRing& ring, crypto::AesKey added) {
    return ring.install(std::move(added));
  });
}

Result<void, Error> Memberlist::use_key(std::span<const std::byte> key) {
  return change_key(*impl_, "use_key", key, [](swim::KeyRing& ring, const crypto::AesKey& used) {
    return ring.use(used.bytes());
  });
}

Result<void, Error> Memberlist::remove_key(std::span<const std::byte> key) {
  return change_key(*impl_, "remove_key", key, [](swim::KeyRing& ring, const crypto::AesKey& old) {
    return ring.remove(old.bytes());
  });
}

std::vector<Data> Memberlist::key_ring() const {
  std::vector<Data> out;
  impl_->with_agent([&](swim::Agent& agent, Instant) {
    for (std::size_t i = 0; i < agent.keys().size(); ++i) {
      out.push_back(to_vector(agent.keys().key(i)));
    }
  });
  return out;
}

void Memberlist::require_encryption(bool incoming, bool outgoing) {
  impl_->with_agent([&](swim::Agent& agent, Instant) { agent.set_verify(incoming, outgoing); });
}

}  // namespace ginnel::gossip
