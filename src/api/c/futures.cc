// C API: futures.
#include "api/c/futures.h"

namespace ginnel::c {
namespace {

constexpr ginnel_error kInvalidArgument{sizeof(ginnel_error),
                                        GINNEL_E_USAGE,
                                        "E_USAGE",
                                        "a required argument is NULL or invalid",
                                        "see ginnel_c.h",
                                        0};
constexpr ginnel_result kInvalidCall = [] {
  ginnel_result out{};
  out.size = sizeof out;
  out.error = &kInvalidArgument;
  out.fd = -1;
  return out;
}();

const ginnel_result& wait_for_result(ginnel_future* future) {
  const ginnel_result* result = nullptr;
  while (!result) result = ginnel_future_wait(future, -1);
  return *result;
}

}  // namespace

void present_result(ResultView& view, AckResult result, std::nullptr_t) {
  auto& reached = view.keep(std::vector<const char*>());
  for (const Id& node : result.reached)
    reached.push_back(view.keep(node.is_nil() ? std::string() : node.text()).c_str());
  reached.push_back(nullptr);
  view.reached = reached.data();
  for (const auto& [peer, error] : view.keep(std::move(result))) {
    const ginnel_error* const reason = &view.keep(to_c_error(error));
    view.add(ginnel_failed{sizeof(ginnel_failed), peer.c_str(), reason});
    if (!view.error) view.error = reason;
  }
}

}  // namespace ginnel::c

using namespace ginnel::c;

extern "C" {

const ginnel_result* ginnel_future_wait(ginnel_future* future, int64_t timeout_ms) {
  using std::chrono::nanoseconds;
  if (!future || !future->then) return &kInvalidCall;
  const auto pinned = future->pin();
  // In slices, to notice if a callback of an external loop frees the future.
  for (nanoseconds left = to_timeout(timeout_ms); !future->result; left -= kWaitSlice) {
    const bool is_ready = future->wait_for(std::min<nanoseconds>(left, kWaitSlice));
    if (future->is_released() || (!is_ready && left <= kWaitSlice)) return nullptr;
    if (!future->then) return &kInvalidCall;
    if (is_ready && !future->result) future->get();
  }
  return &*future->result;
}

void ginnel_future_then(ginnel_future* future, ginnel_result_fn done, void* user) {
  if (!done) return;
  if (!future || !future->then || future->result) return done(user, ginnel_future_wait(future, 0));
  // Clearing `then` reserves the result for this callback.
  const auto then = std::exchange(future->then, nullptr);
  then([pinned = future->pin(), done, user] { done(user, &*pinned->result); });
}

void ginnel_future_cancel(ginnel_future* future) {
  if (future) future->pin()->cancel();
}

void ginnel_future_free(ginnel_future* future) {
  if (future) future->release();
}

ginnel_node* ginnel_await_node(ginnel_future* future, ginnel_error* error) {
  ginnel_node* const node = wait_for_result(future).node;
  if (node) future->result->node = nullptr;
  ginnel_await(future, error);
  return node;
}

int ginnel_await(ginnel_future* future, ginnel_error* error) {
  const ginnel_result& result = wait_for_result(future);
  const int code = result.error ? copy_error(error, *result.error) : GINNEL_OK;
  const ginnel::Socket unused(result.fd);
  ginnel_stream_free(result.stream);
  ginnel_lock_free(result.lock);
  ginnel_outbox_free(result.outbox);
  ginnel_close(result.node);
  ginnel_future_free(future);
  return code;
}

}  // extern "C"
