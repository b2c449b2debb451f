// C API: the key-value store.
#include <ginnel/kv.h>
#include <ginnel/kv_c.h>

#include <algorithm>

#include "api/c/handles.h"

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

auto store_revision(std::uint64_t* out) {
  return [out](std::uint64_t revision) {
    if (out) *out = revision;
  };
}

Result<KvEntry, Error> require_entry(Result<std::optional<KvEntry>, Error> found) {
  if (!found) return Fail(found.error());
  if (!*found) return Fail(Error{Errc::kUnknownKey, "no such key", ""});
  return std::move(**found);
}

bool copy_write_options(const ginnel_kv_write_options* from, ginnel_kv_write_options& out) {
  return !from || copy_versioned_struct(from, sizeof out, out);
}

KvWriteOptions to_write_options(const ginnel_kv_write_options& options) {
  KvWriteOptions out{.fence = options.fence, .request_id = text_or_empty(options.request_id)};
  if (options.conditional != 0 || options.expected_revision != 0)
    out.expected_revision = options.expected_revision;
  if (options.timeout_ms != 0) out.timeout = to_timeout(options.timeout_ms);
  return out;
}

// A KvCallback of any type that calls a ginnel_kv_done_fn.
class KvCompletion {
 public:
  KvCompletion(ginnel_kv_done_fn done, void* user) : done_(done), user_(user) {}

  template <class T>
  void operator()(const Result<T, Error>& result) const {
    if (result) return succeed(*result);
    const ginnel_error error = to_c_error(result.error());
    done_(user_, nullptr, &error);
  }

 private:
  void succeed(const KvEntry& entry) const { report({&entry, 1}, 0, nullptr); }
  void succeed(const KvEntries& batch) const { report(batch.entries, batch.revision, nullptr); }
  void succeed(std::uint64_t revision) const { report({}, revision, nullptr); }
  void succeed(const std::string& request_id) const { report({}, 0, request_id.c_str()); }

  void report(std::span<const KvEntry> entries, std::uint64_t revision, const char* id) const {
    std::vector<ginnel_kv_entry> views;
    for (const KvEntry& entry : entries) views.push_back(to_c_entry(entry));
    std::vector<const ginnel_kv_entry*> pointers;
    for (const ginnel_kv_entry& view : views) pointers.push_back(&view);
    const ginnel_kv_result result{sizeof result, pointers.data(), pointers.size(), revision, id};
    done_(user_, &result, nullptr);
  }

  ginnel_kv_done_fn done_;
  void* user_;
};

int call_void(bool args_valid, ginnel_error* error, auto function) {
  return call(args_valid, error, [&] {
    function();
    return Result<void, Error>();
  });
}

}  // namespace
}  // namespace ginnel::c

using namespace ginnel::c;

extern "C" {

int ginnel_kv_get(ginnel_node* node, const char* key, int64_t timeout_ms,
                  ginnel_kv_entry_fn callback, void* user, ginnel_error* error) {
  return call(
      node && key && callback, error,
      [&] { return require_entry(node->node.kv().get(key, to_timeout(timeout_ms))); },
      report_entry(callback, user));
}

int ginnel_kv_list(ginnel_node* node, const char* prefix, const char* after, size_t limit,
                   int64_t timeout_ms, uint64_t* revision, ginnel_kv_entry_fn callback, void* user,
                   ginnel_error* error) {
  return call(
      node && callback, error,
      [&] {
        return node->node.kv().list(text_or_empty(prefix),
                                    {text_or_empty(after), limit, to_timeout(timeout_ms)});
      },
      [&](const ginnel::KvEntries& listed) {
        if (revision) *revision = listed.revision;
        std::ranges::for_each(listed.entries, report_entry(callback, user));
      });
}

int ginnel_kv_put(ginnel_node* node, const char* key, const void* data, size_t size,
                  const ginnel_kv_write_options* options, uint64_t* revision, ginnel_error* error) {
  ginnel_kv_write_options copy{};
  return call(
      node && key && (data || size == 0) && copy_write_options(options, copy), error,
      [&] { return node->node.kv().put(key, to_span(data, size), to_write_options(copy)); },
      store_revision(revision));
}

int ginnel_kv_delete(ginnel_node* node, const char* key, const ginnel_kv_write_options* options,
                     uint64_t* revision, ginnel_error* error) {
  ginnel_kv_write_options copy{};
  return call(
      node && key && copy_write_options(options, copy), error,
      [&] { return node->node.kv().erase(key, to_write_options(copy)); }, store_revision(revision));
}

int ginnel_kv_new_request_id(ginnel_node* node, int64_t timeout_ms, ginnel_text_fn callback,
                             void* user, ginnel_error* error) {
  return call(
      node && callback, error,
      [&] { return node->node.kv().new_request_id(to_timeout(timeout_ms)); },
      [&](const std::string& id) { callback(user, id.c_str()); });
}

int ginnel_kv_get_async(ginnel_node* node, const char* key, int64_t timeout_ms,
                        ginnel_kv_done_fn done, void* user, ginnel_error* error) {
  return call_void(node && key && done, error, [&] {
    node->node.kv().get(key, to_timeout(timeout_ms),
                        [complete = KvCompletion(done, user)](auto found) {
                          complete(require_entry(std::move(found)));
                        });
  });
}

int ginnel_kv_list_async(ginnel_node* node, const char* prefix, const char* after, size_t limit,
                         int64_t timeout_ms, ginnel_kv_done_fn done, void* user,
                         ginnel_error* error) {
  return call_void(node && done, error, [&] {
    node->node.kv().list(text_or_empty(prefix),
                         {text_or_empty(after), limit, to_timeout(timeout_ms)},
                         KvCompletion(done, user));
  });
}

int ginnel_kv_put_async(ginnel_node* node, const char* key, const void* data, size_t size,
                        const ginnel_kv_write_options* options, ginnel_kv_done_fn done, void* user,
                        ginnel_error* error) {
  ginnel_kv_write_options copy{};
  const bool valid = node && key && (data || size == 0) && done;
  return call_void(valid && copy_write_options(options, copy), error, [&] {
    node->node.kv().put(key, to_span(data, size), to_write_options(copy), KvCompletion(done, user));
  });
}

int ginnel_kv_delete_async(ginnel_node* node, const char* key,
                           const ginnel_kv_write_options* options, ginnel_kv_done_fn done,
                           void* user, ginnel_error* error) {
  ginnel_kv_write_options copy{};
  return call_void(node && key && done && copy_write_options(options, copy), error, [&] {
    node->node.kv().erase(key, to_write_options(copy), KvCompletion(done, user));
  });
}

int ginnel_kv_new_request_id_async(ginnel_node* node, int64_t timeout_ms, ginnel_kv_done_fn done,
                                   void* user, ginnel_error* error) {
  return call_void(node && done, error, [&] {
    node->node.kv().new_request_id(to_timeout(timeout_ms), KvCompletion(done, user));
  });
}

ginnel_subscription* ginnel_kv_watch(ginnel_node* node, const char* prefix,
                                     ginnel_kv_entry_fn handler, ginnel_kv_status_fn on_status,
                                     void* user, ginnel_error* error) {
  return subscribe(node && handler, error, [&] {
    const std::function report = [=](const ginnel::Result<void, ginnel::Error>& status) {
      if (status) return on_status(user, nullptr);
      const ginnel_error view = to_c_error(status.error());
      on_status(user, &view);
    };
    return node->node.kv().watch(text_or_empty(prefix), report_entry(handler, user),
                                 on_status ? report : nullptr);
  });
}

ginnel_kv_cursor* ginnel_kv_cursor_open(ginnel_node* node, const char* prefix,
                                        ginnel_error* error) {
  ginnel_kv_cursor* out = nullptr;
  call_void(node, error, [&] {
    out = new ginnel_kv_cursor{node->node.kv().open_cursor(text_or_empty(prefix))};
  });
  return out;
}

int ginnel_kv_cursor_next(ginnel_kv_cursor* cursor, ginnel_kv_done_fn done, void* user,
                          ginnel_error* error) {
  return call_void(cursor && done, error, [&] { cursor->cursor.next(KvCompletion(done, user)); });
}

void ginnel_kv_cursor_close(ginnel_kv_cursor* cursor) {
  if (cursor) cursor->cursor.close();
}

void ginnel_kv_cursor_free(ginnel_kv_cursor* cursor) { delete cursor; }

}  // extern "C"
