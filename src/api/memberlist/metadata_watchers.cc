#include "api/memberlist/metadata_watchers.h"

#include "api/listener.h"
#include "proto/swim/metadata/watch.h"

namespace ginnel::gossip {

struct MetadataWatchers::Watcher {
  swim::metadata::Watch watch;
  api::Listener<SharedValue> listener;
};

Subscription MetadataWatchers::add(const std::shared_ptr<api::Executor>& executor,
                                   const swim::metadata::Key& prefix, SharedHandler handler) {
  std::erase_if(watchers_, [](const auto& weak) { return weak.expired(); });
  const std::shared_ptr<Watcher> watcher(
      new Watcher{swim::metadata::Watch(prefix, swim::metadata::Watch::Match::kPrefix),
                  {executor, std::move(handler)}});
  watchers_.push_back(watcher);
  return Subscription([watcher] { watcher->listener.close(); });
}

bool MetadataWatchers::handle(const swim::AgentEvent& event) {
  const auto* change = std::get_if<swim::metadata::Changed>(&event);
  if (!change && !std::holds_alternative<swim::metadata::Resynced>(event)) return false;
  for (const auto& weak : watchers_) {
    if (const auto watcher = weak.lock()) {
      if (change) {
        watcher->watch.mark(change->key);
      } else {
        watcher->watch.rescan();
      }
    }
  }
  return true;
}

void MetadataWatchers::deliver(const swim::metadata::Store& store) {
  const auto watchers = watchers_;  // a handler may call add()
  for (const auto& weak : watchers) {
    const auto watcher = weak.lock();
    while (watcher && watcher->listener.is_open()) {
      auto update = watcher->watch.peek(store);
      if (!update) break;
      watcher->watch.pop(*update);
      watcher->listener.call({update->key.name, std::move(update->value), update->version.text(),
                              update->version.writer, update->deleted});
    }
  }
}

}  // namespace ginnel::gossip
