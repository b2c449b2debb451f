// C API: Master and locks.
#include "api/c/futures.h"

struct ginnel_lock {
  ginnel::Lock lock;
};

namespace ginnel::c {
namespace {

ginnel_master to_c(Arena& arena, const MasterInfo& master) {
  return {sizeof(ginnel_master), arena.keep(master.id.text()).c_str(), master.name.c_str(),
          master.fence, master.here ? 1 : 0};
}

void present_master(ResultView& view, const std::optional<MasterInfo>& master) {
  if (master) view.add(to_c(view, *master));
}

Lock::OnLost wrap_on_lost(ginnel_lost_fn lost, void* user) {
  if (!lost) return {};
  return [lost, user](const Error& reason) {
    const ginnel_error view = to_c_error(reason);
    lost(user, &view);
  };
}

}  // namespace
}  // namespace ginnel::c

using namespace ginnel::c;

extern "C" {

ginnel_future* ginnel_get_master(ginnel_node* node) {
  return start_future(node, [&] { return node->node.master(); }, present_master);
}

ginnel_subscription* ginnel_on_master(ginnel_node* node, ginnel_master_fn handler, void* user,
                                      ginnel_error* error) {
  return subscribe(node && handler, error, [&] {
    return node->node.on_master([handler, user](const std::optional<ginnel::MasterInfo>& master) {
      Arena arena;
      handler(user, master ? &arena.keep(to_c(arena, *master)) : nullptr);
    });
  });
}

ginnel_future* ginnel_lock_acquire(ginnel_node* node, const char* name, int64_t timeout_ms,
                                   const ginnel_lock_options* options) {
  const auto from = read_struct(options);
  const auto start = [&] {
    return node->node.lock(name, to_timeout(timeout_ms),
                           {.on_lost = wrap_on_lost(from->on_lost, from->user)});
  };
  return start_future(node && name && from, start, [](ResultView& view, ginnel::Lock& lock) {
    view.lock = new ginnel_lock{std::move(lock)};
  });
}

uint64_t ginnel_lock_fence(const ginnel_lock* lock) { return lock ? lock->lock.fence() : 0; }
int ginnel_lock_is_held(const ginnel_lock* lock) { return lock && lock->lock.is_held() ? 1 : 0; }
void ginnel_lock_release(ginnel_lock* lock) {
  if (lock) lock->lock.release();
}
void ginnel_lock_free(ginnel_lock* lock) { delete lock; }

}  // extern "C"
