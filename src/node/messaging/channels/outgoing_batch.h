// A batch of messages (proto/wire/message_batch.h) on its way to one or more peers.
#pragma once
#include <memory>

#include "proto/wire/message_batch.h"

namespace ginnel::node {

struct OutgoingBatch {
  std::uint64_t call = 0;                   // reported in Undelivered and BatchSettled
  std::shared_ptr<const ByteVector> bytes;  // shared with the application's thread
  // In one subscriber's reference to a published batch, keeps that batch from settling.
  std::shared_ptr<const OutgoingBatch> published = {};
  bool is_reported = false;  // as undelivered, although it is still queued
};
// Each queue on the way holds a reference. The batch is settled when the last one is released.
using BatchPtr = std::shared_ptr<const OutgoingBatch>;

}  // namespace ginnel::node
