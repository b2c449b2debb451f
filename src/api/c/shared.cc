// C API: key-value store and metadata.
#include "api/c/handles.h"

namespace ginnel::c {
namespace {

void invoke_callback(const SharedValue& value, ginnel_value_fn callback, void* user) {
  const ginnel_value view{.size = sizeof view,
                          .key = value.key.c_str(),
                          .data = value.data.data(),
                          .data_size = value.data.size(),
                          .version = value.version.c_str(),
                          .writer = value.writer.c_str(),
                          .deleted = value.deleted};
  callback(user, &view);
}

// `write` takes the expected version and returns the new one.
template <class Write>
int write_value(bool args_valid, char* version, ginnel_error* error, Write write) {
  return catch_exceptions(error, [&]() -> int {
    if (!args_valid) return usage_error(error, "node and key are required");
    const Result<std::string, Error> written = write(text_or_empty(version));
    if (!written) return set_error(error, written.error());
    copy_text(*written, version, GINNEL_VERSION_SIZE);
    return GINNEL_OK;
  });
}

template <class Read>
int read_value(bool args_valid, ginnel_value_fn callback, void* user, ginnel_error* error,
               Read read) {
  return catch_exceptions(error, [&]() -> int {
    if (!args_valid || !callback) return usage_error(error, "node, key and callback are required");
    const auto value = read();
    if (!value) return set_error(error, value.error());
    if (!*value) return set_error(error, {Errc::kUnknownKey, "no such key", ""});
    invoke_callback(**value, callback, user);
    return GINNEL_OK;
  });
}

}  // namespace
}  // namespace ginnel::c

using namespace ginnel::c;

extern "C" {

int ginnel_kv_put(ginnel_node* node, const char* key, const void* data, size_t size,
                  char version[GINNEL_VERSION_SIZE], ginnel_error* error) {
  return write_value(node && key, version, error, [&](const char* expected) {
    return node->node.kv().put(key, to_span(data, size), expected);
  });
}

int ginnel_kv_delete(ginnel_node* node, const char* key, char version[GINNEL_VERSION_SIZE],
                     ginnel_error* error) {
  return write_value(node && key, version, error,
                     [&](const char* expected) { return node->node.kv().erase(key, expected); });
}

int ginnel_kv_get(ginnel_node* node, const char* key, ginnel_value_fn callback, void* user,
                  ginnel_error* error) {
  return read_value(node && key, callback, user, error, [&] { return node->node.kv().get(key); });
}

int ginnel_kv_keys(ginnel_node* node, const char* prefix, ginnel_text_fn callback, void* user,
                   ginnel_error* error) {
  return call(
      node && callback, error, [&] { return node->node.kv().keys(text_or_empty(prefix)); },
      [&](const auto& keys) {
        for (const std::string& key : keys) callback(user, key.c_str());
      });
}

int ginnel_kv_wait_synced(ginnel_node* node, int64_t timeout_ms, ginnel_error* error) {
  return call(node, error, [&] { return node->node.kv().wait_synced(to_timeout(timeout_ms)); });
}

ginnel_subscription* ginnel_kv_watch(ginnel_node* node, const char* prefix, ginnel_value_fn handler,
                                     void* user, ginnel_error* error) {
  return subscribe(node && handler, error, [&] {
    return node->node.kv().watch(text_or_empty(prefix),
                                 [handler, user](const ginnel::SharedValue& value) {
                                   invoke_callback(value, handler, user);
                                 });
  });
}

int ginnel_meta_publish(ginnel_node* node, const void* data, size_t size, char* version,
                        ginnel_error* error) {
  return write_value(node, version, error, [&](const char* expected) {
    return node->node.metadata().publish(to_span(data, size), expected);
  });
}

int ginnel_meta_read(ginnel_node* node, ginnel_value_fn callback, void* user, ginnel_error* error) {
  return read_value(node, callback, user, error, [&] { return node->node.metadata().read(); });
}

ginnel_subscription* ginnel_meta_watch(ginnel_node* node, ginnel_value_fn handler, void* user,
                                       ginnel_error* error) {
  return subscribe(node && handler, error, [&] {
    return node->node.metadata().watch([handler, user](const ginnel::SharedValue& value) {
      invoke_callback(value, handler, user);
    });
  });
}

}  // extern "C"
