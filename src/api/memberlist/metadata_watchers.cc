#include "api/memberlist/metadata_watchers.h"

#include <mutex>

#include "proto/swim/metadata/watch.h"

namespace ginnel::gossip {

struct MetadataWatchers::Watcher {
  Watcher(const swim::metadata::Key& prefix, SharedHandler function)
      : watch(prefix, swim::metadata::Watch::Match::kPrefix), handler(std::move(function)) {}

  swim::metadata::Watch watch;
  SharedHandler handler;
  std::recursive_mutex running;  // recursive, because a handler may cancel itself
  std::atomic<bool> is_canceled = false;
};

Subscription MetadataWatchers::add(const swim::metadata::Key& prefix, SharedHandler handler) {
  std::erase_if(watchers_, [](const auto& weak) { return weak.expired(); });
  auto watcher = std::make_shared<Watcher>(prefix, std::move(handler));
  watchers_.push_back(watcher);
  return Subscription([watcher] {
    watcher->is_canceled = true;
    const std::lock_guard wait_for_handler(watcher->running);
  });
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

void MetadataWatchers::deliver(const swim::metadata::Store& store,
                               const std::function<bool()>& is_stopped) {
  const auto watchers = watchers_;  // a handler may call add()
  for (const auto& weak : watchers) {
    const auto watcher = weak.lock();
    if (!watcher) continue;
    const std::lock_guard lock(watcher->running);
    while (!watcher->is_canceled && !is_stopped()) {
      auto update = watcher->watch.peek(store);
      if (!update) break;
      watcher->watch.pop(*update);
      watcher->handler({update->key.name, std::move(update->value), update->version.text(),
                        update->version.writer, update->deleted});
    }
  }
}

}  // namespace ginnel::gossip
