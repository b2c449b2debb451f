// C API: node lifecycle and event loop.

#include <algorithm>

#include "api/c/futures.h"

namespace ginnel::c {
namespace {

constexpr std::size_t kOptionsSizeMin = offsetof(ginnel_options, timeout_ms);

ginnel_node* make_handle(Result<Node, Error> node, bool external, ginnel_error* error) {
  if (node) return new ginnel_node{*std::move(node), external};
  set_error(error, node.error());
  return nullptr;
}

ginnel_node* start(Result<Node, Error> (*factory)(const Options&), const ginnel_options* options,
                   ginnel_error* error) {
  ginnel_node* out = nullptr;
  catch_exceptions(error, [&]() -> int {
    ginnel_options from;
    if (!copy_versioned_struct(options, kOptionsSizeMin, from) || from.loop < GINNEL_LOOP_MANAGED ||
        from.loop > GINNEL_LOOP_EXTERNAL) {
      return usage_error(
          error, "invalid or unsupported options; initialize them with GINNEL_OPTIONS_INIT");
    }
    Options to{.token = text_or_empty(from.token),
               .name = text_or_empty(from.name),
               .dir = text_or_empty(from.dir),
               .listen = text_or_empty(from.listen)};
    if (from.timeout_ms > 0) {
      to.timeout = std::chrono::ceil<std::chrono::seconds>(to_timeout(from.timeout_ms));
    }
    if (from.linger_ms != 0) to.linger = to_timeout(from.linger_ms);
    to.hub = from.hub != 0;
    to.network = text_or_empty(from.network);
    to.public_address = text_or_empty(from.public_address);
    to.control_socket = from.control_socket != 0;
    to.receive_buffer_bytes = from.receive_buffer_bytes;
    to.log = to_log_handler(from.log, from.log_user);
    const bool external = from.loop == GINNEL_LOOP_EXTERNAL;
    if (external) to.loop = Loop::kExternal;
    out = make_handle(factory(to), external, error);
    return out ? GINNEL_OK : GINNEL_E_INTERNAL;
  });
  return out;
}

}  // namespace

std::vector<std::string> to_strings(const char* const* list) {
  std::vector<std::string> out;
  for (; list && *list; ++list) out.emplace_back(*list);
  return out;
}

std::optional<std::map<std::string, std::string>> to_tag_map(const char* const* pairs) {
  std::map<std::string, std::string> out;
  for (; pairs && pairs[0]; pairs += 2) {
    if (!pairs[1]) return std::nullopt;
    out[pairs[0]] = pairs[1];
  }
  return out;
}

std::vector<const char*> to_c_strings(const std::vector<std::string>& list) {
  std::vector<const char*> out;
  for (const std::string& text : list) out.push_back(text.c_str());
  out.push_back(nullptr);
  return out;
}

std::vector<const char*> to_c_strings(const std::map<std::string, std::string>& pairs) {
  std::vector<const char*> out;
  for (const auto& [key, value] : pairs) out.insert(out.end(), {key.c_str(), value.c_str()});
  out.push_back(nullptr);
  return out;
}

LogHandler to_log_handler(ginnel_log_fn log, void* user) {
  static_assert(static_cast<int>(LogLevel::kError) == GINNEL_LOG_ERROR);
  if (!log) return {};
  return [log, user](LogLevel level, std::string_view text) {
    log(user, static_cast<int>(level), std::string(text).c_str());
  };
}

// Negative and very large values are treated as infinite (one year).
std::chrono::nanoseconds to_timeout(std::int64_t milliseconds) {
  constexpr std::int64_t kMax = std::int64_t{1000} * 3600 * 24 * 365;
  if (milliseconds < 0 || milliseconds > kMax) milliseconds = kMax;
  return std::chrono::milliseconds(milliseconds);
}

std::size_t copy_text(const std::string& text, char* out, std::size_t size) {
  if (out && size > 0) {
    const std::size_t length = std::min(text.size(), size - 1);
    std::memcpy(out, text.data(), length);
    out[length] = '\0';
  }
  return text.size();
}

}  // namespace ginnel::c

using namespace ginnel::c;

extern "C" {

ginnel_node* ginnel_join(const ginnel_options* options, ginnel_error* error) {
  return start(&ginnel::Node::join, options, error);
}

ginnel_node* ginnel_create(const ginnel_options* options, ginnel_error* error) {
  return start(&ginnel::Node::create, options, error);
}

ginnel_node* ginnel_open(const ginnel_options* options, ginnel_error* error) {
  return start(&ginnel::Node::open, options, error);
}

ginnel_node* ginnel_attach(const char* dir, int loop, int64_t timeout_ms, ginnel_error* error) {
  ginnel_node* out = nullptr;
  catch_exceptions(error, [&]() -> int {
    const bool external = loop == GINNEL_LOOP_EXTERNAL;
    if (!external && loop != GINNEL_LOOP_MANAGED)
      return usage_error(error, "invalid ginnel_loop value");
    const auto mode = external ? ginnel::Loop::kExternal : ginnel::Loop::kManaged;
    out = make_handle(ginnel::Node::attach({text_or_empty(dir), mode, to_timeout(timeout_ms)}),
                      external, error);
    return GINNEL_OK;
  });
  return out;
}

int ginnel_shutdown(ginnel_node* node, int64_t linger_ms, size_t* undelivered,
                    ginnel_error* error) {
  const auto link = node ? node->link : nullptr;
  if (node && !node->node.in_handler()) link->node = nullptr;
  return call(
      node, error, [&] { return node->node.close(to_timeout(linger_ms)); },
      [&](const ginnel::CloseReport& report) {
        if (undelivered) *undelivered = report.undelivered;
        link->unhandled = report.unhandled;
      });
}

size_t ginnel_unhandled(const ginnel_node* node) { return node ? node->link->unhandled.load() : 0; }

ginnel_future* ginnel_drain(ginnel_node* node, int64_t timeout_ms) {
  return start_future(node, [&] { return node->node.drain(to_timeout(timeout_ms)); });
}

void ginnel_close(ginnel_node* node) {
  if (node) node->link->node = nullptr;
  delete node;
}

size_t ginnel_id(const ginnel_node* node, char* out, size_t size) {
  return copy_text(node ? node->node.id().text() : "", out, size);
}

size_t ginnel_name(const ginnel_node* node, char* out, size_t size) {
  return copy_text(node ? node->node.name() : "", out, size);
}

ginnel_future* ginnel_wait_online(ginnel_node* node, int64_t timeout_ms) {
  return start_future(node, [&] { return node->node.wait_online(to_timeout(timeout_ms)); });
}

int ginnel_in_callback(const ginnel_node* node) { return node && node->node.in_handler(); }

void ginnel_run(ginnel_node* node) {
  if (node) node->node.run();
}

void ginnel_stop(ginnel_node* node) {
  if (node) node->node.stop();
}

int ginnel_fd(const ginnel_node* node) { return node ? node->node.fd() : -1; }

int64_t ginnel_next_deadline_ms(const ginnel_node* node) {
  const auto next = node ? node->node.next_deadline() : std::nullopt;
  if (!next) return -1;
  const auto remaining = *next - std::chrono::steady_clock::now();
  return std::max<int64_t>(std::chrono::ceil<std::chrono::milliseconds>(remaining).count(), 0);
}

int ginnel_poll(ginnel_node* node, int64_t wait_ms, ginnel_error* error) {
  return catch_exceptions(error, [&] {
    if (!node) return usage_error(error, "node is NULL");
    const auto wait = wait_ms == 0 ? std::chrono::nanoseconds(0) : to_timeout(wait_ms);
    return set_result(error, node->node.poll(std::chrono::steady_clock::now() + wait));
  });
}

}  // extern "C"
