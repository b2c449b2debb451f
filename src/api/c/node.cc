// C API: node lifecycle and event loop.

#include <algorithm>

#include "api/c/futures.h"

namespace ginnel::c {
namespace {

void present_node(ResultView& view, Node& node) { view.node = new ginnel_node(std::move(node)); }

void present_close_report(ResultView& view, const CloseReport& report) {
  view.count = report.undelivered;
  view.unhandled = report.unhandled;
}

bool is_loop(int loop) { return loop == GINNEL_LOOP_MANAGED || loop == GINNEL_LOOP_EXTERNAL; }
Loop to_loop(int loop) { return loop == GINNEL_LOOP_EXTERNAL ? Loop::kExternal : Loop::kManaged; }

Options to_options(const ginnel_options& from) {
  Options out{.token = text_or_empty(from.token),
              .name = text_or_empty(from.name),
              .dir = text_or_empty(from.dir),
              .listen = text_or_empty(from.listen),
              .loop = to_loop(from.loop),
              .hub = from.hub != 0,
              .public_address = text_or_empty(from.public_address),
              .network = text_or_empty(from.network),
              .control_socket = from.control_socket != 0,
              .log = to_log_handler(from.log, from.log_user),
              .receive_buffer_bytes = from.receive_buffer_bytes,
              .via = to_strings(from.via)};
  if (from.timeout_ms > 0)
    out.timeout = std::chrono::ceil<std::chrono::seconds>(to_timeout(from.timeout_ms));
  if (from.linger_ms != 0) out.linger = to_timeout(from.linger_ms);
  return out;
}

ginnel_future* start(decltype(&Node::join) factory, const ginnel_options* options) {
  const auto from = read_struct(options);
  return start_future(
      from && is_loop(from->loop), [&] { return factory(to_options(*from)); }, present_node);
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

TagChanges to_tag_changes(const ginnel_tag_changes* changes) {
  const ginnel_tag_changes from = read_struct(changes).value();
  return {.set = to_tag_map(from.set).value(), .remove = to_strings(from.remove)};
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

ginnel_future* ginnel_join(const ginnel_options* options) {
  return start(&ginnel::Node::join, options);
}

ginnel_future* ginnel_create(const ginnel_options* options) {
  return start(&ginnel::Node::create, options);
}

ginnel_future* ginnel_open(const ginnel_options* options) {
  return start(&ginnel::Node::open, options);
}

ginnel_future* ginnel_attach(const ginnel_attach_options* options) {
  const auto from = read_struct(options);
  const auto attach = [&] {
    ginnel::AttachOptions to{.dir = text_or_empty(from->dir),
                             .loop = to_loop(from->loop),
                             .timeout = to_timeout(from->timeout_ms)};
    if (from->linger_ms != 0) to.linger = to_timeout(from->linger_ms);
    return ginnel::Node::attach(to);
  };
  return start_future(from && is_loop(from->loop), attach, present_node);
}

ginnel_future* ginnel_shutdown(ginnel_node* node, const ginnel_shutdown_options* options) {
  const auto from = read_struct(options);
  const auto shut_down = [&] {
    ginnel::CloseOptions to;
    if (from->linger_ms != 0) to.linger = to_timeout(from->linger_ms);
    if (from->no_linger != 0) to.linger = std::chrono::nanoseconds::zero();
    if (!node->node.in_handler()) *node->link = nullptr;
    return node->node.close(to);
  };
  return start_future(node && from, shut_down, present_close_report);
}

ginnel_future* ginnel_drain(ginnel_node* node, int64_t timeout_ms) {
  return start_future(node, [&] { return node->node.drain(to_timeout(timeout_ms)); });
}

void ginnel_close(ginnel_node* node) {
  if (node) *node->link = nullptr;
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

ginnel_future* ginnel_wait_visible(ginnel_node* node, int64_t timeout_ms) {
  return start_future(node, [&] { return node->node.wait_visible(to_timeout(timeout_ms)); });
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
  return call(node, error, [&] {
    return node->node.poll({.until = std::chrono::steady_clock::now() + to_timeout(wait_ms)});
  });
}

}  // extern "C"
