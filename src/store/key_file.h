// Secret key files in the state directory: one line of base64, as in WireGuard.
#pragma once
#include "crypto/keys.h"
#include "store/state_store.h"

namespace ginnel::store {

// Returns the 32 key bytes, which the caller must wipe, or nullopt if the file does not exist.
// Errors: kKeyFileMode, kKeyUnreadable.
Result<std::optional<ByteVector>, Error> load_key_bytes(const StateStore& store,
                                                        std::string_view name);
Result<void, Error> save_key_bytes(const StateStore& store, std::string_view name, ConstBytes key);

template <class Secret>
Result<std::optional<Secret>, Error> load_key(const StateStore& store, std::string_view name) {
  auto bytes = load_key_bytes(store, name);
  if (!bytes) return Fail(bytes.error());
  if (!*bytes) return std::optional<Secret>();
  auto key = Secret::from(**bytes);
  crypto::wipe(**bytes);
  return key;
}

template <class Secret>
Result<void, Error> save_key(const StateStore& store, std::string_view name, const Secret& key) {
  return save_key_bytes(store, name, key.bytes());
}

}  // namespace ginnel::store
