// Feeds length-prefixed messages to a hub's store and to a client's watcher.
#include "base/assert.h"
#include "base/reader.h"
#include "proto/kv/change_log.h"
#include "proto/kv/memory_storage.h"
#include "proto/kv/readers.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace ginnel;
  kv::MemoryStorage storage;
  // With generation 0, small numbers are valid revisions.
  kv::Store store(storage, 0, 8);
  store.execute(kv::Load());
  kv::ChangeLog log(256);
  kv::Watcher watcher("");
  for (Reader input(std::as_bytes(std::span(data, size))); input.ok() && input.remaining() > 0;) {
    const ConstBytes message = input.take(input.u8());
    (void)kv::parse_request(message);
    (void)kv::parse_plan(as_string_view(message));
    (void)kv::RequestId::parse(as_string_view(message));
    if (auto response = kv::parse_response(message)) watcher.handle(*std::move(response));
    (void)watcher.next();
    auto operation = kv::parse_operation(message);
    if (!operation) continue;
    auto [responses, feed] = store.execute(std::span(&*operation, 1));
    log.append(*std::move(feed));
    if (auto* changes = std::get_if<kv::Changes>(&*operation); changes && log.advance(*changes))
      responses.front() = log.answer(*changes);
    GINNEL_ASSERT(kv::parse_response(kv::encode(responses.front())));
  }
  return 0;
}
