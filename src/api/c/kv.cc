// C API: the key-value store.
#include <ginnel/kv.h>
#include <ginnel/kv_c.h>

#include "api/c/futures.h"

struct ginnel_kv_cursor {
  ginnel::KvCursor cursor;
};

namespace ginnel::c {
namespace {

ginnel_kv_entry to_c_entry(const KvEntry& entry) {
  return {.size = sizeof(ginnel_kv_entry),
          .key = entry.key.c_str(),
          .data = entry.data.data(),
          .data_size = entry.data.size(),
          .revision = entry.revision,
          .deleted = entry.deleted};
}

auto report_entry(ginnel_kv_entry_fn callback, void* user) {
  return [=](const KvEntry& entry) {
    const ginnel_kv_entry view = to_c_entry(entry);
    callback(user, &view);
  };
}

void present_revision(ResultView& view, std::uint64_t revision) { view.revision = revision; }

void present_entry(ResultView& view, const std::optional<KvEntry>& entry) {
  if (!entry) return view.fail({Errc::kUnknownKey, "no such key", ""});
  view.add(to_c_entry(*entry));
}

void present_entries(ResultView& view, const KvEntries& batch) {
  view.revision = batch.revision;
  for (const KvEntry& entry : batch.entries) view.add(to_c_entry(entry));
}

KvWriteOptions to_write_options(const ginnel_kv_write_options& options) {
  KvWriteOptions out{.fence = options.fence, .request_id = text_or_empty(options.request_id)};
  if (options.conditional != 0 || options.expected_revision != 0)
    out.expected_revision = options.expected_revision;
  if (options.timeout_ms != 0) out.timeout = to_timeout(options.timeout_ms);
  return out;
}

}  // namespace
}  // namespace ginnel::c

using namespace ginnel::c;

extern "C" {

ginnel_future* ginnel_kv_get(ginnel_node* node, const char* key,
                             const ginnel_kv_read_options* options) {
  return start_future(
      node && key,
      [&] { return node->node.kv().get(key, with_timeout<ginnel::KvReadOptions>(options)); },
      present_entry);
}

ginnel_future* ginnel_kv_list(ginnel_node* node, const char* prefix,
                              const ginnel_kv_list_options* options) {
  const auto from = read_struct(options);
  const auto list = [&] {
    ginnel::KvListOptions to{.after = text_or_empty(from->after), .limit = from->limit};
    if (from->timeout_ms != 0) to.timeout = to_timeout(from->timeout_ms);
    return node->node.kv().list(text_or_empty(prefix), to);
  };
  return start_future(node && from, list, present_entries);
}

ginnel_future* ginnel_kv_put(ginnel_node* node, const char* key, const void* data, size_t size,
                             const ginnel_kv_write_options* options) {
  const auto from = read_struct(options);
  return start_future(
      node && key && (data || size == 0) && from,
      [&] { return node->node.kv().put(key, to_span(data, size), to_write_options(*from)); },
      present_revision);
}

ginnel_future* ginnel_kv_delete(ginnel_node* node, const char* key,
                                const ginnel_kv_write_options* options) {
  const auto from = read_struct(options);
  return start_future(
      node && key && from, [&] { return node->node.kv().erase(key, to_write_options(*from)); },
      present_revision);
}

ginnel_future* ginnel_kv_new_request_id(ginnel_node* node, const ginnel_kv_read_options* options) {
  return start_future(
      node,
      [&] { return node->node.kv().new_request_id(with_timeout<ginnel::KvReadOptions>(options)); },
      present_text);
}

ginnel_subscription* ginnel_kv_watch(ginnel_node* node, const char* prefix,
                                     ginnel_kv_entry_fn handler, void* user,
                                     const ginnel_kv_watch_options* options, ginnel_error* error) {
  const auto from = read_struct(options);
  return subscribe(node && handler && from, error, [&] {
    const ginnel_kv_status_fn on_status = from->on_status;
    const std::function report = [=](const ginnel::Result<void, ginnel::Error>& status) {
      if (status) return on_status(user, nullptr);
      const ginnel_error view = to_c_error(status.error());
      on_status(user, &view);
    };
    return node->node.kv().watch(text_or_empty(prefix), report_entry(handler, user),
                                 {.on_status = on_status ? report : nullptr});
  });
}

ginnel_kv_cursor* ginnel_kv_cursor_open(ginnel_node* node, const char* prefix,
                                        ginnel_error* error) {
  ginnel_kv_cursor* out = nullptr;
  catch_exceptions(error, [&]() -> int {
    if (!node) return usage_error(error, "node is NULL");
    out = new ginnel_kv_cursor{node->node.kv().open_cursor(text_or_empty(prefix))};
    return GINNEL_OK;
  });
  return out;
}

ginnel_future* ginnel_kv_cursor_next(ginnel_kv_cursor* cursor) {
  return start_future(cursor, [&] { return cursor->cursor.next(); }, present_entries);
}

void ginnel_kv_cursor_close(ginnel_kv_cursor* cursor) {
  if (cursor) cursor->cursor.close();
}

void ginnel_kv_cursor_free(ginnel_kv_cursor* cursor) { delete cursor; }

}  // extern "C"
