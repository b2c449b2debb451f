// Definitions of the opaque handles in ginnel_c.h, and helpers shared by the C API.
//
// Exceptions must not cross the C boundary; catch_exceptions() maps them to GINNEL_E_INTERNAL.
#pragma once
#include <ginnel/ginnel.h>
#include <ginnel/ginnel_c.h>
#include <ginnel/memberlist.h>

#include <atomic>
#include <cstring>
#include <exception>

namespace ginnel::c {

// The base of handles with calls that run callbacks. Such a call holds a pin, so a handle that a
// callback frees is destroyed only when the outermost call returns.
template <class Handle>
class Pinnable {
 public:
  template <class... Args>
  static Handle* make(Args&&... args) {
    const auto handle = std::make_shared<Handle>(std::forward<Args>(args)...);
    handle->self_ = handle;
    return handle.get();
  }
  [[nodiscard]] std::shared_ptr<Handle> pin() const { return self_; }
  void release() { const auto last = std::move(self_); }
  bool is_released() const { return self_ == nullptr; }

 private:
  std::shared_ptr<Handle> self_;  // the application's reference
};

// How the streams that may outlive a node refer to it. Null once closing starts.
using NodeLink = std::atomic<ginnel_node*>;

}  // namespace ginnel::c

struct ginnel_metadata {
  std::function<ginnel::Metadata()> store;
};
struct ginnel_node {
  explicit ginnel_node(ginnel::Node opened) : external(opened.fd() >= 0), node(std::move(opened)) {}

  const bool external;  // GINNEL_LOOP_EXTERNAL
  const std::shared_ptr<ginnel::c::NodeLink> link = std::make_shared<ginnel::c::NodeLink>(this);
  ginnel_metadata metadata{[this] { return node.metadata(); }};
  ginnel::Node node;  // destroyed first, because that runs callbacks, which use the other members
};
struct ginnel_memberlist {
  ginnel::gossip::Memberlist list;
  ginnel_metadata metadata{[this] { return list.metadata(); }};
};
struct ginnel_delivery {
  ginnel::Delivery delivery;
};
struct ginnel_subscription {
  ginnel::Subscription subscription;
};

namespace ginnel::c {

int to_c_code(Errc code);
// Unknown codes map to kReplyFailed.
Errc to_errc(int code);

// Fills the fields that fit within `out->size` and returns the code.
int set_error(ginnel_error* out, const Error& error);
int copy_error(ginnel_error* out, ginnel_error full);
ginnel_error to_c_error(const Error& error);
int usage_error(ginnel_error* out, const char* text);

template <class Function>
int catch_exceptions(ginnel_error* error, Function&& function) noexcept {
  try {
    return function();
  } catch (const std::exception& exception) {
    return set_error(error, {Errc::kInternal, exception.what(), ""});
  }
}

// Copies a struct that starts with its size, as compiled by the caller. Fields that an older caller
// lacks are zero, as are all if `from` is null. Returns nullopt if the size is invalid, or if a
// newer caller has set a field that this version does not know.
template <class Struct>
std::optional<Struct> read_struct(const Struct* from) {
  Struct out{};
  if (!from) return out;
  if (from->size < sizeof from->size) return std::nullopt;
  std::memcpy(&out, from, std::min(from->size, sizeof out));
  const auto* bytes = reinterpret_cast<const unsigned char*>(from);
  for (std::size_t i = sizeof out; i < from->size; ++i) {
    if (bytes[i] != 0) return std::nullopt;
  }
  return out;
}

// Returns nullopt if read_struct() does.
inline std::optional<SubscribeOptions> to_subscribe_options(
    const ginnel_subscribe_options* options) {
  constexpr std::int64_t kMillisecondsMax = INT64_MAX / 1'000'000;
  const auto known = read_struct(options);
  if (!known) return std::nullopt;
  const auto time = std::clamp<std::int64_t>(known->max_running_time_ms, -1, kMillisecondsMax);
  return SubscribeOptions{std::max(known->concurrency, 1u), std::chrono::milliseconds(time)};
}

inline const char* text_or_empty(const char* text) { return text ? text : ""; }
inline std::span<const std::byte> to_span(const void* data, std::size_t size) {
  return {static_cast<const std::byte*>(data), data ? size : 0};
}
std::chrono::nanoseconds to_timeout(std::int64_t milliseconds);
// Returns the default `Options`, with the `timeout_ms` of `from` unless that is 0. Throws if `from`
// is invalid.
template <class Options>
Options with_timeout(const auto* from) {
  Options out;
  const std::int64_t timeout_ms = read_struct(from).value().timeout_ms;
  if (timeout_ms != 0) out.timeout = to_timeout(timeout_ms);
  return out;
}
// Copies at most `size` bytes including the NUL and returns the full length, like snprintf.
std::size_t copy_text(const std::string& text, char* out, std::size_t size);

// `list` is NULL or NULL-terminated.
std::vector<std::string> to_strings(const char* const* list);
// The inverse of to_strings() and to_tag_map(). The result points into the argument.
std::vector<const char*> to_c_strings(const std::vector<std::string>& list);
std::vector<const char*> to_c_strings(const std::map<std::string, std::string>& pairs);
std::function<void(const Request&)> to_request_handler(ginnel_request_fn handler, void* user);
LogHandler to_log_handler(ginnel_log_fn log, void* user);
// `pairs` is NULL, or name, value, ..., NULL. Returns nullopt if a value is missing.
std::optional<std::map<std::string, std::string>> to_tag_map(const char* const* pairs);
// Throws if `changes` is invalid.
TagChanges to_tag_changes(const ginnel_tag_changes* changes);

// Copies a nullable struct of options and converts its `headers`. Returns false if it is invalid.
template <class Struct>
bool copy_with_headers(const Struct* from, Struct& known, Headers& headers) {
  if (!from) return true;
  const auto read = read_struct(from);
  if (!read) return false;
  known = *read;
  auto converted = to_tag_map(known.headers);
  if (converted) headers = *std::move(converted);
  return converted.has_value();
}

// Owns a list of headers for C. An empty one allocates nothing.
class HeaderList {
 public:
  explicit HeaderList(Headers headers) : headers_(std::move(headers)) {
    if (!headers_.empty()) pointers_ = to_c_strings(headers_);
  }
  HeaderList(const HeaderList&) = delete;
  const char* const* get() const { return headers_.empty() ? &end_ : pointers_.data(); }

 private:
  const Headers headers_;
  std::vector<const char*> pointers_;
  const char* const end_ = nullptr;
};

// Calls `function`, which returns a Result, and passes its value to `consume` if that is given.
template <class Function, class... Consume>
int call(bool args_valid, ginnel_error* error, Function function, Consume... consume) {
  return catch_exceptions(error, [&]() -> int {
    if (!args_valid) return usage_error(error, "a required argument is NULL or invalid");
    auto result = function();
    if (!result) return set_error(error, result.error());
    if constexpr (sizeof...(Consume) > 0) (consume(*std::move(result)), ...);
    return GINNEL_OK;
  });
}

template <class Subscribe>
ginnel_subscription* subscribe(bool args_valid, ginnel_error* error, Subscribe&& function) {
  ginnel_subscription* out = nullptr;
  catch_exceptions(error, [&]() -> int {
    if (!args_valid)
      return usage_error(error, "node, string and callback arguments must not be NULL");
    Subscription subscription = function();
    if (!subscription.status()) return set_error(error, subscription.status().error());
    out = new ginnel_subscription{std::move(subscription)};
    return GINNEL_OK;
  });
  return out;
}

// Maximum sleep between checks, since closing a node does not wake waiters.
constexpr std::chrono::milliseconds kWaitSlice{200};

// Owns what a C structure points to.
class Arena {
 public:
  template <class T>
  T& keep(T value) {
    return make<T>(std::move(value));
  }
  template <class T>
  T& make(auto&&... args) {
    const auto object = std::make_shared<T>(std::forward<decltype(args)>(args)...);
    objects_.push_back(object);
    return *object;
  }

 private:
  std::vector<std::shared_ptr<void>> objects_;
};

// A ginnel_message that owns NUL-terminated copies of its strings, and borrows the message.
class MessageView : public ginnel_message {
 public:
  explicit MessageView(const Message& message);
  const ginnel_message* get() const { return this; }
  Delivery defer() const { return message_.defer(); }
  MessageView(const MessageView&) = delete;

 private:
  const Message& message_;
  std::string from_;
  std::string from_name_;
  std::string channel_;
  std::string id_;
  HeaderList headers_;
};

}  // namespace ginnel::c

struct ginnel_request {
  ginnel::Request request;
  ginnel::c::MessageView message{request};
  ginnel::Subscription on_cancel = {};
};
