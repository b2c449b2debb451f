// Parses the input as a request for the root key, and as the records that it has signed.
#include "base/assert.h"
#include "base/printable.h"
#include "local_api/admin/root_change.h"
#include "proto/records/codec.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace ginnel;
  const ConstBytes bytes = std::as_bytes(std::span(data, size));
  if (const auto request = admin::parse_root_request(bytes)) {
    GINNEL_ASSERT(equal(records::encode(*request), bytes));
    // A request must not be able to add a line to its description, or to hide one.
    const std::string text = admin::describe_root_request(*request);
    const int lines = 2 + (request->appointment ? 1 : 0) + (request->removal ? 2 : 0);
    GINNEL_ASSERT(std::ranges::count(text, '\n') == lines);
    GINNEL_ASSERT(printable(text, Newlines::kPreserved) == text);
  }
  if (const auto change = admin::parse_root_change(bytes)) {
    const std::size_t removing = change->removal ? change->removal->kept.size() + 1 : 0;
    GINNEL_ASSERT(change->list.size() == removing + (change->appointment ? 1 : 0));
  }
  return 0;
}
