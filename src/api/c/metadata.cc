// C API: the metadata store.
#include "api/c/futures.h"

namespace ginnel::c {
namespace {

ginnel_value to_c_value(const SharedValue& value) {
  return {.size = sizeof(ginnel_value),
          .key = value.key.c_str(),
          .data = value.data.data(),
          .data_size = value.data.size(),
          .version = value.version.c_str(),
          .writer = value.writer.c_str(),
          .deleted = value.deleted};
}

SharedHandler report_value(ginnel_value_fn handler, void* user) {
  return [handler, user](const SharedValue& value) {
    const ginnel_value view = to_c_value(value);
    handler(user, &view);
  };
}

void present_value(ResultView& view, const std::optional<SharedValue>& value) {
  if (!value) return view.fail({Errc::kUnknownKey, "no such key", ""});
  view.add(to_c_value(*value));
}

void present_keys(ResultView& view, const std::vector<std::string>& keys) {
  for (const std::string& key : keys) view.add_item(key.c_str());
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

ginnel_future* ginnel_metadata_get(ginnel_metadata* metadata, const char* key) {
  return start_future(metadata && key, [&] { return metadata->store().get(key); }, present_value);
}

ginnel_future* ginnel_metadata_keys(ginnel_metadata* metadata, const char* prefix) {
  return start_future(
      metadata, [&] { return metadata->store().keys(text_or_empty(prefix)); }, present_keys);
}

ginnel_future* ginnel_metadata_wait_synced(ginnel_metadata* metadata, int64_t timeout_ms) {
  return start_future(metadata,
                      [&] { return metadata->store().wait_synced(to_timeout(timeout_ms)); });
}

ginnel_subscription* ginnel_metadata_watch(ginnel_metadata* metadata, const char* prefix,
                                           ginnel_value_fn handler, void* user,
                                           ginnel_error* error) {
  return subscribe(metadata && handler, error, [&] {
    return metadata->store().watch(text_or_empty(prefix), report_value(handler, user));
  });
}

ginnel_future* ginnel_metadata_publish(ginnel_metadata* metadata, const void* data, size_t size) {
  return start_future(metadata, [&] { return metadata->store().publish(to_span(data, size)); });
}

ginnel_future* ginnel_metadata_read(ginnel_metadata* metadata) {
  return start_future(metadata, [&] { return metadata->store().read(); }, present_value);
}

ginnel_subscription* ginnel_metadata_watch_published(ginnel_metadata* metadata,
                                                     ginnel_value_fn handler, void* user,
                                                     ginnel_error* error) {
  return subscribe(metadata && handler, error,
                   [&] { return metadata->store().watch_published(report_value(handler, user)); });
}

}  // extern "C"
