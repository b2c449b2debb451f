// The notes that `hub backup`, `hub restore` and `init --from` print.
#pragma once
#include "base/bytes.h"
#include "cli/command.h"

namespace ginnel::cli {

// Reads a backup, or the file from `init --first-hub`. Fails like io::read_file().
Result<ByteVector, Error> read_node_file(const std::string& path);

// Says that `holder` contains the root key or an admin key, if the node does.
void note_held_keys(const Context& context, const Arguments& arguments, const std::string& holder);

// Says that a restored hub does not accept its earlier tokens at first.
void note_suspended_tokens(const Context& context, const Arguments& arguments);
// Explains the next step if the export `text`, read from `path`, contains the key-value store.
void note_exported_store(const Context& context, const Arguments& arguments, std::string_view text,
                         const std::string& path);

}  // namespace ginnel::cli
