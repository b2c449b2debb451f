// Delivers a sequence of RECORDS messages, each with a 16-bit length, to a hub and to a peer.
#include "base/assert.h"
#include "proto/records/codec.h"
#include "proto/records/replicator.h"
#include "proto/records/testing/samples.h"

namespace {

using namespace ginnel;
using namespace ginnel::records;

// A peer without an admin key must get nothing from the history, even if it asks by hash.
void check_sent(const Authority& authority, ConstBytes bytes) {
  const auto sent = decode<message::Message>(bytes);
  GINNEL_ASSERT(sent.has_value());
  const auto* transfer = std::get_if<message::Transfer>(&*sent);
  if (!transfer) return;
  for (const message::Transfer::Item& item : transfer->items)
    GINNEL_ASSERT(authority.set().find(hash_of(item.record))->audience < Audience::kHistory);
}

// With `exhausted`, the sender has used up that part of its budget.
void run(const records::testing::Samples& samples, const Id& self, const Id& sender, Reader input,
         std::optional<WorkClass> exhausted = {}) {
  const Instant start = Instant{} + 1h;
  Authority authority = samples.authority_of(self);
  WorkBudget work;
  if (exhausted) work.charge(start, sender, *exhausted, 1min);
  Replicator replicator(authority, self, work);
  replicator.connect(sender);
  replicator.sync_all();
  for (Instant now = start; input.ok() && input.remaining() > 0; now = now + 10ms) {
    replicator.handle_message(now, sender, wire::read_blob16(input));
    for (const RecordSet::Change& change : authority.take_changes()) {
      GINNEL_ASSERT(change.record->has_valid_signature(samples.network));
      replicator.announce(*change.record, Id());
    }
    for (const Id& peer : replicator.take_ready(now)) {
      while (const auto sent = replicator.poll_message(now, peer, {})) check_sent(authority, *sent);
    }
    GINNEL_ASSERT(replicator.next_timeout().value_or(now + 1s) > now);
    (void)replicator.is_synced(sender);
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static const records::testing::Samples samples;
  const Reader input(std::as_bytes(std::span(data, size)));
  run(samples, samples.hub_id, samples.node_id, input);
  run(samples, samples.node_id, samples.hub_id, input);
  for (const WorkClass exhausted : {WorkClass::kBulk, WorkClass::kFanOut})
    run(samples, samples.hub_id, samples.node_id, input, exhausted);
  return 0;
}
