#include <cstdint>

#include "base/assert.h"
#include "daemon/etcd/storage.h"

namespace ginnel::etcd {
namespace {

class ReplayTransport final : public Transport {
 public:
  explicit ReplayTransport(std::string_view body) : body_(body) {}
  Result<std::string, Error> call(const Request&) override { return std::string(body_); }
  Result<void, Error> stream(const Request&, Nanoseconds, const LineHandler& handler) override {
    handler(body_);
    return {};
  }

 private:
  std::string_view body_;
};

void fuzz_storage(std::string_view body) {
  std::unique_ptr<Transport> transport = std::make_unique<ReplayTransport>(body);
  Storage storage(std::move(transport), "", Storage::Reads::kLatest);
  if (const auto view = storage.read({{"a"}, kv::Range{kv::kDataBegin, kv::kDataEnd}, 2}))
    GINNEL_ASSERT(view->found.size() == 1 && view->page.size() <= 2 &&
                  (!view->has_more || !view->page.empty()));
  (void)storage.commit({});
  (void)storage.watch(
      2, [](const kv::Entries&, std::uint64_t sequence) { GINNEL_ASSERT(sequence >= 2); });
}

}  // namespace
}  // namespace ginnel::etcd

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace ginnel::etcd;
  const std::string_view body(reinterpret_cast<const char*>(data), size);
  if (const auto snapshot = parse_snapshot(body)) {
    GINNEL_ASSERT(snapshot->offset + snapshot->master_revision <= kFenceMax);
    Transactions("net/").claim(*snapshot, snapshot->master, snapshot->master_lease, 0);
  }
  if (const auto lease = parse_lease(body)) {
    GINNEL_ASSERT(lease->ttl.count() >= 0);
    GINNEL_ASSERT(parse_lease(keep_alive(lease->id).body)->id == lease->id);
  }
  GINNEL_ASSERT(parse_auth_token(body).value_or("").find_first_of("\r\n") == body.npos);
  GINNEL_ASSERT(parse_error_text(body).find('\n') == body.npos);
  fuzz_storage(body);
  return 0;
}
