// Decides which peers `--allow` of serve, recv and reply lets in.
#pragma once
#include <ginnel/node.h>

#include <algorithm>
#include <map>
#include <mutex>
#include <vector>

#include "base/instant.h"
#include "base/peer_text.h"
#include "cli/verb.h"

namespace ginnel::cli {

// Reads `--allow`. A name that nobody has is no error, because its peer may come later. It may also
// be a slip, which would shut out the peer that was meant: this says on stderr which names nobody
// has. Errors: kUnknownPeer (a name has the domain of another network), and those of a call to the
// daemon.
Result<std::vector<PeerText>, Error> allowed_peers(Context& context, const Arguments& arguments);

// `allow`: from allowed_peers(); empty: every peer is allowed.
inline bool is_allowed(const std::vector<PeerText>& allow, const PeerInfo& peer) {
  return allow.empty() ||
         std::ranges::any_of(allow, [&](const PeerText& one) { return one.means(peer); });
}

// The same for peers of which only the Id is known. To ask the daemon for their names takes longer
// than a peer needs to open a stream, so each answer holds for a second. Thread-safe.
class AllowedIds {
 public:
  // `node` must outlive this.
  AllowedIds(std::vector<PeerText> allow, const Node& node)
      : allow_(std::move(allow)), node_(node) {}
  bool contains(const Id& peer);

 private:
  const std::vector<PeerText> allow_;
  const Node& node_;
  std::mutex mutex_;  // guards the members below
  std::map<Id, bool> answers_;
  Instant answers_until_{};
};

}  // namespace ginnel::cli
