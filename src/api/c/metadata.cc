// C API: the metadata store.
#include "api/c/futures.h"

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

template <class Read>
int read_value(bool args_valid, ginnel_value_fn callback, void* user, ginnel_error* error,
               Read read) {
  return catch_exceptions(error, [&]() -> int {
    if (!args_valid || !callback)
      return usage_error(error, "metadata, key and callback are required");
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

ginnel_metadata* ginnel_node_metadata(ginnel_node* node) {
  return node ? &node->metadata : nullptr;
}

ginnel_future* ginnel_metadata_put(ginnel_metadata* metadata, const char* key, const void* data,
                                   size_t size) {
  return start_future(metadata && key,
                      [&] { return metadata->store().put(key, to_span(data, size)); });
}

ginnel_future* ginnel_metadata_delete(ginnel_metadata* metadata, const char* key) {
  return start_future(metadata && key, [&] { return metadata->store().erase(key); });
}

int ginnel_metadata_get(ginnel_metadata* metadata, const char* key, ginnel_value_fn callback,
                        void* user, ginnel_error* error) {
  return read_value(metadata && key, callback, user, error,
                    [&] { return metadata->store().get(key); });
}

int ginnel_metadata_keys(ginnel_metadata* metadata, const char* prefix, ginnel_text_fn callback,
                         void* user, ginnel_error* error) {
  return call(
      metadata && callback, error, [&] { return metadata->store().keys(text_or_empty(prefix)); },
      [&](const auto& keys) {
        for (const std::string& key : keys) callback(user, key.c_str());
      });
}

ginnel_future* ginnel_metadata_wait_synced(ginnel_metadata* metadata, int64_t timeout_ms) {
  return start_future(metadata,
                      [&] { return metadata->store().wait_synced(to_timeout(timeout_ms)); });
}

ginnel_subscription* ginnel_metadata_watch(ginnel_metadata* metadata, const char* prefix,
                                           ginnel_value_fn handler, void* user,
                                           ginnel_error* error) {
  return subscribe(metadata && handler, error, [&] {
    return metadata->store().watch(text_or_empty(prefix),
                                   [handler, user](const ginnel::SharedValue& value) {
                                     invoke_callback(value, handler, user);
                                   });
  });
}

ginnel_future* ginnel_metadata_publish(ginnel_metadata* metadata, const void* data, size_t size) {
  return start_future(metadata, [&] { return metadata->store().publish(to_span(data, size)); });
}

int ginnel_metadata_read(ginnel_metadata* metadata, ginnel_value_fn callback, void* user,
                         ginnel_error* error) {
  return read_value(metadata, callback, user, error, [&] { return metadata->store().read(); });
}

ginnel_subscription* ginnel_metadata_watch_published(ginnel_metadata* metadata,
                                                     ginnel_value_fn handler, void* user,
                                                     ginnel_error* error) {
  return subscribe(metadata && handler, error, [&] {
    return metadata->store().watch_published([handler, user](const ginnel::SharedValue& value) {
      invoke_callback(value, handler, user);
    });
  });
}

}  // extern "C"
