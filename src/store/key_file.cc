#include "store/key_file.h"

#include "crypto/base64.h"

namespace ginnel::store {

Result<std::optional<ByteVector>, Error> load_key_bytes(const StateStore& store,
                                                        std::string_view name) {
  auto file = store.read_file(name);
  if (!file || !*file) return file;
  std::string_view line = as_string_view(**file);
  if (line.ends_with('\n')) line.remove_suffix(1);
  auto key = crypto::from_base64(line);
  crypto::wipe(**file);
  if (key && key->size() == crypto::kKeyBytes) return key;
  return Fail(Error{Errc::kKeyUnreadable,
                    (store.directory() / name).string() + ": not a valid key file",
                    "restore it from a backup, or join again in a new directory"});
}

Result<void, Error> save_key_bytes(const StateStore& store, std::string_view name, ConstBytes key) {
  std::string line = crypto::to_base64(key) + "\n";
  auto saved = store.write_file(name, bytes_of(line));
  crypto::wipe(std::as_writable_bytes(std::span(line)));
  return saved;
}

}  // namespace ginnel::store
