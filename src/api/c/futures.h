// Presents a Future as a ginnel_future.
#pragma once
#include "api/c/handles.h"

namespace ginnel::c {

class ResultView : public ginnel_result, public Arena {
 public:
  ResultView() : ginnel_result{} {
    size = sizeof(ginnel_result);
    fd = -1;
  }
  void fail(const Error& reason) { error = &keep(to_c_error(reason)); }
  void add_item(const void* item) {
    items_.push_back(item);
    items = items_.data();
    item_count = items_.size();
  }
  void add(auto item) { add_item(&keep(item)); }

 private:
  std::vector<const void*> items_;
};

}  // namespace ginnel::c

struct ginnel_future : ginnel::c::Pinnable<ginnel_future> {
  std::function<bool(std::chrono::nanoseconds)> wait_for;
  std::function<void()> cancel;
  // These take the result, and present it in `result`.
  std::function<void()> get;
  std::function<void(std::function<void()>)> then;
  std::optional<ginnel::c::ResultView> result;
};

namespace ginnel::c {

// Calls `present(view, value)` with a value that lives as long as the view.
template <class T>
void present_result(ResultView& view, Result<T, Error> result, const auto& present) {
  if (!result) return view.fail(result.error());
  if constexpr (!std::is_void_v<T>) present(view, view.keep(*std::move(result)));
}
void present_result(ResultView& view, AckResult result, std::nullptr_t);

inline void present_text(ResultView& view, const std::string& text) { view.text = text.c_str(); }
inline void present_count(ResultView& view, std::size_t count) { view.count = count; }

// Calls `start`, which returns a Future. Returns null if the arguments are invalid or it throws.
template <class Present = std::nullptr_t>
ginnel_future* start_future(bool args_valid, const auto& start, Present present = nullptr) {
  ginnel_future* out = nullptr;
  catch_exceptions(nullptr, [&] {
    if (!args_valid) return GINNEL_E_USAGE;
    const auto future = std::make_shared<decltype(start())>(start());
    out = ginnel_future::make();
    const auto store = [out, present](auto value) {
      present_result(out->result.emplace(), std::move(value), present);
    };
    out->wait_for = [future](std::chrono::nanoseconds timeout) {
      return future->wait_for(timeout) == std::future_status::ready;
    };
    out->cancel = [future] { future->cancel(); };
    out->get = [future, store] { store(future->get()); };
    out->then = [future, store](const std::function<void()>& done) {
      future->then([store, done](auto value) {
        store(std::move(value));
        done();
      });
    };
    return GINNEL_OK;
  });
  return out;
}

}  // namespace ginnel::c
