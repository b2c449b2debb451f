// Metadata messages must round-trip, and applying them must keep the store within its limits.
#include <cstdlib>

#include "proto/swim/metadata/limits.h"
#include "proto/swim/metadata/metadata.h"

using namespace ginnel;
using namespace ginnel::swim;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const ConstBytes input = std::as_bytes(std::span(data, size));
  if (const auto parsed = metadata::parse(input)) {
    const ByteVector bytes = std::visit([](const auto& m) { return metadata::encode(m); }, *parsed);
    if (!equal(bytes, input)) std::abort();
  }
  if (const auto row = metadata::parse_row(input); row && !equal(encode(*row), input)) std::abort();
  Config config;
  config.name = "a";
  config.advertise = {Address::v4(0x7f000001), kDefaultPort};
  Swim swim(config, Rng::from_seed(1));
  metadata::Metadata metadata(swim, Rng::from_seed(2));
  using enum metadata::Persistence;
  metadata.restore({}, {{"row", to_vector(input)}}, input.size() % 2 ? kJournal : kReplica);
  metadata.start({});
  metadata.handle({}, UserMessage{to_vector(input), false, config.advertise});
  metadata.handle_timeout(Instant{} + 20s);
  if (metadata.store().bytes() > metadata::kBytesMax) std::abort();
  if (const auto version = metadata::Version::parse(as_string_view(input))) {
    if (metadata::Version::parse(version->text()) != version) std::abort();
  }
  return 0;
}
