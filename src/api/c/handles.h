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

struct ginnel_metadata {
  std::function<ginnel::Metadata()> store;
};
struct ginnel_node {
  ginnel::Node node;
  bool external = false;  // GINNEL_LOOP_EXTERNAL
  // Set once closing starts, for handles that outlive the node.
  std::shared_ptr<std::atomic<bool>> closed = std::make_shared<std::atomic<bool>>(false);
  std::atomic<std::size_t> unhandled = 0;  // set by ginnel_shutdown
  ginnel_metadata metadata{[this] { return node.metadata(); }};
};
struct ginnel_memberlist {
  ginnel::gossip::Memberlist list;
  ginnel_metadata metadata{[this] { return list.metadata(); }};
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
ginnel_error to_c_error(const Error& error);
int set_result(ginnel_error* out, const Result<void, Error>& result);
int usage_error(ginnel_error* out, const char* text);

template <class Function>
int catch_exceptions(ginnel_error* error, Function&& function) noexcept {
  try {
    return function();
  } catch (const std::exception& exception) {
    return set_error(error, {Errc::kInternal, exception.what(), ""});
  }
}

// Copies a size-prefixed struct, zeroing fields that an older caller lacks. Returns false if it is
// too small or sets fields unknown to this version.
template <class Struct>
bool copy_versioned_struct(const Struct* from, std::size_t min_size, Struct& out) {
  if (!from || from->size < min_size) return false;
  out = {};
  std::memcpy(&out, from, std::min(from->size, sizeof out));
  const auto* bytes = reinterpret_cast<const unsigned char*>(from);
  for (std::size_t i = sizeof out; i < from->size; ++i) {
    if (bytes[i] != 0) return false;
  }
  return true;
}

inline const char* text_or_empty(const char* text) { return text ? text : ""; }
inline std::span<const std::byte> to_span(const void* data, std::size_t size) {
  return {static_cast<const std::byte*>(data), data ? size : 0};
}
std::chrono::nanoseconds to_timeout(std::int64_t milliseconds);
// Copies at most `size` bytes including the NUL and returns the full length, like snprintf.
std::size_t copy_text(const std::string& text, char* out, std::size_t size);

// `list` is NULL or NULL-terminated.
std::vector<std::string> to_strings(const char* const* list);
LogHandler to_log_handler(ginnel_log_fn log, void* user);
inline IfUnserved to_if_unserved(int flags) {
  return (flags & GINNEL_WAIT_FOR_RESPONDER) != 0 ? IfUnserved::kWait : IfUnserved::kFail;
}
ginnel_stream* make_stream(Stream stream, ginnel_node* node);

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
    if (!subscription.status()) return set_result(error, subscription.status());
    out = new ginnel_subscription{std::move(subscription)};
    return GINNEL_OK;
  });
  return out;
}

// Maximum sleep between checks, since closing a node does not wake waiters.
constexpr std::chrono::milliseconds kWaitSlice{200};

// Waits for work or `deadline`, then runs one iteration of an external loop.
void poll_once(Node& node, std::chrono::steady_clock::time_point deadline);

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
};

// An array of ginnel_failed that owns its contents.
class FailuresView {
 public:
  explicit FailuresView(std::vector<Failed> failures);
  FailuresView(const FailuresView&) = delete;
  std::span<const ginnel_failed> get() const { return entries_; }

 private:
  std::vector<Failed> failures_;
  std::vector<ginnel_error> errors_;
  std::vector<ginnel_failed> entries_;
};

}  // namespace ginnel::c

struct ginnel_request {
  ginnel::Request request;
  ginnel::c::MessageView message{request};
};
