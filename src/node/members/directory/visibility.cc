// Waits until the other nodes know this node's channels (docs/design/directory.md, "Visibility").
// Only the hubs know who watches the entry, so each of them is asked to confirm that.
#include "node/hub/registrar.h"
#include "node/members/directory/directory_client.h"

namespace ginnel::node {
namespace {

// A node that has just started is usually online with one hub slightly before the others.
constexpr Nanoseconds kHubConnectTimeout = 3s;
// Once one hub has confirmed, another that has crashed or is hostile cannot delay that for longer.
constexpr Nanoseconds kConfirmationTimeout = 2 * directory::kWatcherTimeout;
// A caller that is still waiting polls much more often than this.
constexpr Nanoseconds kPollGapMax = 1s;

}  // namespace

bool DirectoryClient::is_visible(Instant now, std::uint64_t version, std::uint64_t latest) {
  bool is_confirmed = false, is_pending = false;
  for (auto& [hub, view] : views_) {
    if (hub != self_.id && !watches_.is_online(hub)) continue;
    Visibility& visibility = view.visibility;
    if (visibility.confirmed < version) request_confirmation(now, hub, latest);
    if (visibility.confirmed >= version) {
      is_confirmed = true;
    } else if (!visibility.awaited_since ||
               now < *visibility.awaited_since + kConfirmationTimeout) {
      is_pending = true;
    }
  }
  if (now < started_at_ + kHubConnectTimeout) {
    for (const auto& [handle, session] : sessions_.hubs())
      is_pending |=
          !session->id || !views_.contains(*session->id) || !watches_.is_online(*session->id);
  }
  return is_confirmed && !is_pending;
}

// Only one request is outstanding at a time. If a newer one replaced it, a program that keeps
// subscribing could keep all others on its daemon from ever getting an answer.
void DirectoryClient::request_confirmation(Instant now, const Id& hub, std::uint64_t version) {
  HubView& view = views_.at(hub);
  Visibility& visibility = view.visibility;
  // A wait that ended before its request could be sent must not count against the hub.
  const bool was_abandoned =
      visibility.requested == visibility.confirmed && now >= visibility.polled_at + kPollGapMax;
  if (!visibility.awaited_since || was_abandoned) visibility.awaited_since = now;
  visibility.polled_at = now;
  if (visibility.requested != visibility.confirmed) return;

  const ByteVector request = encode(directory::Announce{version});
  if (hub == self_.id) {
    if (!view.watches.is_synced()) return;
    visibility.requested = version;
    registrar_->directory().handle_announce(now, hub, request);
    return;
  }
  // The request must follow the profile, and a hub ignores it until it serves the node's watches.
  if (!view.has_sent_profile || !view.watches.is_synced()) return;
  if (sessions_.send_control(*find(hub), wire::ControlType::kAnnounce, request))
    visibility.requested = version;
}

void DirectoryClient::handle(Instant, const Id& hub, const directory::Announced& announced) {
  Visibility& visibility = views_.at(hub).visibility;
  if (announced.version != visibility.requested || announced.version == visibility.confirmed)
    return;
  visibility.confirmed = announced.version;
  visibility.awaited_since.reset();
}

}  // namespace ginnel::node
