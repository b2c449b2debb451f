#include "api/memberlist/metadata_watchers.h"

#include "api/listener.h"
#include "proto/swim/metadata/watch.h"

namespace ginnel::gossip {

struct MetadataWatchers::Watcher {
  swim::metadata::Watch watch;
  std::shared_ptr<api::Executor> executor;
  api::Listener<SharedValue> listener;
  bool is_in_flight = false;
};

Subscription MetadataWatchers::add(const std::shared_ptr<api::Executor>& executor,
                                   const swim::metadata::Key& prefix, SharedHandler handler) {
  std::erase_if(watchers_, [](const auto& weak) { return weak.expired(); });
  const std::shared_ptr<Watcher> watcher(
      new Watcher{swim::metadata::Watch(prefix, swim::metadata::Watch::Match::kPrefix),
                  executor,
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
  for (const auto& weak : watchers_) {
    if (const auto watcher = weak.lock()) deliver_next(watcher, store);
  }
}

void MetadataWatchers::deliver_next(const std::shared_ptr<Watcher>& watcher,
                                    const swim::metadata::Store& store) {
  if (watcher->is_in_flight || !watcher->listener.is_open()) return;
  auto update = watcher->watch.peek(store);
  if (!update) return;
  watcher->watch.pop(*update);
  watcher->is_in_flight = true;
  SharedValue value{update->key.name, std::move(update->value), update->version.text(),
                    update->version.writer, update->deleted};
  watcher->executor->dispatch(watcher.get(), [watcher, &store, value = std::move(value)] {
    watcher->listener.call(value);
    watcher->executor->post([watcher, &store] {
      watcher->is_in_flight = false;
      deliver_next(watcher, store);
    });
  });
}

}  // namespace ginnel::gossip
