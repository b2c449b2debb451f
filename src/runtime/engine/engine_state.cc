// Engine: loading persistent state at startup.
#include "runtime/engine/engine.h"

namespace ginnel::runtime {

// An unreadable file is fatal on a hub, which would otherwise soon overwrite it.
Result<ByteVector, Error> Engine::load_state(std::string_view name) const {
  auto bytes = startup_state_.store.get(name);
  if (bytes) return *bytes ? **std::move(bytes) : ByteVector();
  if (!config().hub) return ByteVector();
  Error error = bytes.error();
  error.hint =
      "ginnel hub restore FILE to restore a backup, or remove the file to start without it";
  return Fail(std::move(error));
}

Result<node::PersistentState, Error> Engine::load_stored() {
  node::PersistentState out;
  const std::pair<std::string_view, ByteVector*> files[] = {{"pins", &out.pins},
                                                            {"revocations", &out.revocations},
                                                            {"rules", &out.rules},
                                                            {"overrides", &out.overrides},
                                                            {"tokens", &out.tokens},
                                                            {"peers", &out.peers},
                                                            {"handshakes", &out.handshakes},
                                                            {"tags", &out.tags},
                                                            {"advertisements", &out.advertisements},
                                                            {"issued", &out.registry},
                                                            {"hubs", &out.hubs},
                                                            {"election", &out.election},
                                                            {"master", &out.master},
                                                            {"reserved-term", &out.reserved_term},
                                                            {"invitations", &out.invitations},
                                                            {"members", &out.members},
                                                            {"key-holders", &out.holders}};
  for (const auto& [name, bytes] : files) {
    auto read = load_state(name);
    if (!read) return Fail(read.error());
    *bytes = *std::move(read);
  }
  for (const auto name :
       node::find_corrupt_files(out, startup_state_.identity.enrollment.network)) {
    quarantine_file(name);
  }
  return out;
}

// Saves a copy of a corrupt file, which the node ignores and will overwrite.
void Engine::quarantine_file(std::string_view name) {
  const std::string backup_name = std::string(name) + ".damaged";
  const auto bytes = startup_state_.store.get(name);
  if (bytes && *bytes) store({backup_name, **bytes, kNoTicket});
  post_notice({node::Notice::Level::kError, std::string(code_name(Errc::kFile)),
               (startup_state_.store.directory() / name).string() +
                   " is corrupt and was ignored; a copy was saved as " + backup_name +
                   "; use `ginnel hub restore` to recover it from a backup"});
}

}  // namespace ginnel::runtime
