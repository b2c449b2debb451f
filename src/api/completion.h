// Passes the result of an asynchronous call to the application. Each `owner` has an executor(), and
// is null if its public handle was moved from.
#pragma once
#include <ginnel/future.h>

#include "api/executor.h"

namespace ginnel::api {

template <class T>
using Callback = std::function<void(T)>;

// Adapts a callback-style call to a Future. The promise is shared because callbacks must be
// copyable.
template <class T, class Start>
Future<T> make_future(const auto* owner, std::function<T(Error)> on_error, Start start) {
  const auto promise = std::make_shared<std::promise<T>>();
  auto result = promise->get_future();
  const auto executor = owner ? owner->executor() : nullptr;
  start([promise](T value) { promise->set_value(std::move(value)); });
  return {std::move(result), [executor] { return executor->future_step(); }, std::move(on_error)};
}

// Returns a callback for the I/O thread. `done` is called and destroyed on the handler thread.
template <class T>
Callback<T> on_handler_thread(const auto* owner, Callback<T> done) {
  if (!done) return [](const T&) {};
  if (!owner) return done;
  return [executor = owner->executor(),
          callback = std::make_shared<Callback<T>>(std::move(done))](T value) {
    executor->dispatch(executor.get(), [callback, result = std::make_shared<T>(std::move(value))] {
      std::exchange(*callback, nullptr)(std::move(*result));
    });
  };
}

template <class T>
Result<T, Error> failure(Error error) {
  return Fail(std::move(error));
}

}  // namespace ginnel::api
