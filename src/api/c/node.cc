// C API: node lifecycle and event loop.

#include <algorithm>

#include "api/c/handles.h"
#include "io/poller.h"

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

std::optional<std::map<std::string, std::string>> to_tag_map(const char* const* pairs) {
  std::map<std::string, std::string> out;
  for (; pairs && pairs[0]; pairs += 2) {
    if (!pairs[1]) return std::nullopt;
    out[pairs[0]] = pairs[1];
  }
  return out;
}

std::optional<Invitation> to_invitation(const ginnel_invitation& from) {
  const auto tags = to_tag_map(from.tags);
  if (!tags) return std::nullopt;
  Invitation out{.hub = from.hub != 0,
                 .name = text_or_empty(from.name),
                 .tags = *tags,
                 .ephemeral = from.ephemeral != 0,
                 .replace = text_or_empty(from.replace),
                 .address = text_or_empty(from.address)};
  if (from.uses != 0) out.uses = from.uses;
  if (from.ttl_ms != 0) out.ttl = std::chrono::ceil<std::chrono::seconds>(to_timeout(from.ttl_ms));
  return out;
}

}  // namespace

std::vector<std::string> to_strings(const char* const* list) {
  std::vector<std::string> out;
  for (; list && *list; ++list) out.emplace_back(*list);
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

void poll_once(Node& node, std::chrono::steady_clock::time_point deadline) {
  const auto now = std::chrono::steady_clock::now();
  const auto wait =
      std::min<std::chrono::steady_clock::duration>(std::max(deadline, now) - now, kWaitSlice);
  io::wait_readable(node.fd(), wait);
  (void)node.poll();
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

ginnel_node* ginnel_attach(const char* dir, ginnel_error* error) {
  return ginnel_attach_loop(dir, GINNEL_LOOP_MANAGED, error);
}

ginnel_node* ginnel_attach_loop(const char* dir, int loop, ginnel_error* error) {
  ginnel_node* out = nullptr;
  catch_exceptions(error, [&]() -> int {
    const bool external = loop == GINNEL_LOOP_EXTERNAL;
    if (!external && loop != GINNEL_LOOP_MANAGED)
      return usage_error(error, "invalid ginnel_loop value");
    const auto mode = external ? ginnel::Loop::kExternal : ginnel::Loop::kManaged;
    out = make_handle(ginnel::Node::attach(text_or_empty(dir), mode), external, error);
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

int ginnel_drain(ginnel_node* node, int64_t timeout_ms) {
  bool drained = false;
  catch_exceptions(nullptr, [&]() -> int {
    drained = node && node->node.drain(to_timeout(timeout_ms));
    return GINNEL_OK;
  });
  return drained ? 1 : 0;
}

void ginnel_close(ginnel_node* node) {
  if (node) node->link->node = nullptr;
  delete node;
}

int ginnel_invite(ginnel_node* node, const ginnel_invitation* invitation, ginnel_text_fn callback,
                  void* user, ginnel_error* error) {
  return catch_exceptions(error, [&] {
    ginnel_invitation from{};
    const bool is_valid = !invitation || copy_versioned_struct(invitation, sizeof from.size, from);
    const auto terms = is_valid ? to_invitation(from) : std::nullopt;
    return call(
        node && terms && callback, error,
        [&] { return node->node.invite(*terms, text_or_empty(from.passphrase)); },
        [&](const std::string& token) { callback(user, token.c_str()); });
  });
}

int ginnel_cancel_invite(ginnel_node* node, const char* token, int revoke_nodes,
                         const char* passphrase, ginnel_error* error) {
  return call(node && token, error, [&] {
    return node->node.cancel_invite(token, revoke_nodes != 0, text_or_empty(passphrase));
  });
}

int ginnel_revoke(ginnel_node* node, const char* peer, const char* passphrase,
                  ginnel_error* error) {
  return call(node && peer, error,
              [&] { return node->node.revoke(peer, text_or_empty(passphrase)); });
}

int ginnel_tag(ginnel_node* node, const char* peer, const char* const* set, const char* const* del,
               const char* passphrase, ginnel_error* error) {
  return catch_exceptions(error, [&] {
    const auto tags = to_tag_map(set);
    return call(node && peer && tags, error, [&] {
      return node->node.tag(peer, *tags, to_strings(del), text_or_empty(passphrase));
    });
  });
}

int ginnel_rename(ginnel_node* node, const char* peer, const char* name, const char* passphrase,
                  ginnel_error* error) {
  return call(node && peer && name, error,
              [&] { return node->node.rename(peer, name, text_or_empty(passphrase)); });
}

int ginnel_check_policy(const char* toml, ginnel_error* error) {
  return call(toml, error, [&] { return ginnel::Node::check_policy(toml); });
}

int ginnel_policy(ginnel_node* node, ginnel_text_fn callback, void* user, ginnel_error* error) {
  return call(
      node && callback, error, [&] { return node->node.policy(); },
      [&](const std::string& text) { callback(user, text.c_str()); });
}

int ginnel_diff_policy(ginnel_node* node, const char* toml, ginnel_text_fn callback, void* user,
                       ginnel_error* error) {
  return call(
      node && toml && callback, error, [&] { return node->node.diff_policy(toml); },
      [&](const std::string& text) { callback(user, text.c_str()); });
}

int ginnel_apply_policy(ginnel_node* node, const char* toml, int64_t trial_ms,
                        const char* passphrase, ginnel_error* error) {
  return call(node && toml && trial_ms >= 0, error, [&] {
    return node->node.apply_policy(
        toml, std::chrono::ceil<std::chrono::seconds>(std::chrono::milliseconds(trial_ms)),
        text_or_empty(passphrase));
  });
}

int ginnel_confirm_policy(ginnel_node* node, const char* passphrase, ginnel_error* error) {
  return call(node, error, [&] { return node->node.confirm_policy(text_or_empty(passphrase)); });
}

int ginnel_rollback_policy(ginnel_node* node, const char* id, const char* passphrase,
                           ginnel_error* error) {
  return call(node, error, [&] {
    return node->node.rollback_policy(text_or_empty(id), text_or_empty(passphrase));
  });
}

int ginnel_add_admin_key(ginnel_node* node, const char* root_key_file, const char* root_passphrase,
                         const char* name, const char* passphrase, ginnel_error* error) {
  return call(node && root_key_file, error, [&] {
    return node->node.add_admin_key(root_key_file,
                                    {.name = text_or_empty(name),
                                     .passphrase = text_or_empty(passphrase),
                                     .root_passphrase = text_or_empty(root_passphrase)});
  });
}

size_t ginnel_id(const ginnel_node* node, char* out, size_t size) {
  return copy_text(node ? node->node.id().text() : "", out, size);
}

size_t ginnel_name(const ginnel_node* node, char* out, size_t size) {
  return copy_text(node ? node->node.name() : "", out, size);
}

int ginnel_wait_online(ginnel_node* node, int64_t timeout_ms) {
  return node && node->node.wait_online(to_timeout(timeout_ms));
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
