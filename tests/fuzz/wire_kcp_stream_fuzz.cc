#include "base/assert.h"
#include "proto/directory/messages.h"
#include "proto/wire/acknowledgement.h"
#include "proto/wire/channel_set.h"
#include "proto/wire/health.h"
#include "proto/wire/job_search.h"
#include "proto/wire/link_map.h"
#include "proto/wire/lock.h"
#include "proto/wire/parcel.h"
#include "proto/wire/signing.h"

namespace {

using namespace ginnel;
using namespace ginnel::wire;

template <class T>
void check(const Result<T, Drop>& parsed, ConstBytes body) {
  if (!parsed) return;
  ByteVector out(body.size());
  GINNEL_ASSERT(write(*parsed, out) == body.size());
  GINNEL_ASSERT(equal(out, body));
}

// Hubs find subscribers in an index of the hashes, which must not miss a set that matches.
void check_channel_set(ConstBytes set) {
  if (!is_channel_set(set)) return;
  const ChannelName channel{KcpStreamOpen::Kind::kMessages, "tele.cpu"};
  const auto hashes = hashes_in(set);
  const auto wanted = hashes_matching(channel);
  GINNEL_ASSERT(wanted.front() == hash_of_channel(channel));
  const bool is_indexed = std::ranges::find_first_of(hashes, wanted) != hashes.end();
  if (ChannelMatcher(channel).matches(set)) GINNEL_ASSERT(is_indexed);
}

void check_profile(ConstBytes body) {
  check_channel_set(body);
  const auto profile = directory::parse_profile(body);
  if (!profile) return;
  (void)profile->keys();
  GINNEL_ASSERT(is_channel_set(profile->channels));
  check_channel_set(profile->channels);
}

void check_health(ConstBytes body) {
  auto health = parse<Health>(body);
  check(health, body);
  if (!health) return;
  for (const HealthProblem& problem : health->problems)
    GINNEL_ASSERT(problem.bytes() < body.size());
}

void dispatch(ControlType type, ConstBytes body) {
  switch (type) {
    case ControlType::kDenied: return;  // acl_fuzz.cc
    case ControlType::kDirectory: return void(directory::parse_update(body));
    case ControlType::kWatch: return void(directory::parse_watch(body));
    case ControlType::kAnnounce: return void(directory::parse_announce(body));
    case ControlType::kProfile: return check_profile(body);
    case ControlType::kCancel: return check(parse<Cancel>(body), body);
    case ControlType::kMessageAck: return check(parse<MessageAck>(body), body);
    case ControlType::kMessageNack: return check(parse<MessageNack>(body), body);
    case ControlType::kMessageFailed: return check(parse<MessageFailed>(body), body);
    case ControlType::kCredit: return check(parse<Credit>(body), body);
    case ControlType::kRecall: return check(parse<Recall>(body), body);
    case ControlType::kGoAway: return check(parse<GoAway>(body), body);
    case ControlType::kKcpStreamReset: return check(parse<KcpStreamReset>(body), body);
    case ControlType::kStreamReset: return check(parse<StreamReset>(body), body);
    case ControlType::kLinksRequest: return check(parse<LinksRequest>(body), body);
    case ControlType::kHealth: return check_health(body);
    case ControlType::kSightingsRequest: return check(parse<SightingsRequest>(body), body);
    case ControlType::kSightings: return check(parse<Sightings>(body), body);
    case ControlType::kLinks: return check(parse<Links>(body), body);
    case ControlType::kLockRequest: return check(parse<LockRequest>(body), body);
    case ControlType::kLockResponse: return check(parse<LockResponse>(body), body);
    case ControlType::kMaster:
    case ControlType::kConfChangeRequest:
    case ControlType::kExternalLeader: return;  // raft_messages_fuzz.cc
    case ControlType::kRecords: return;         // records_replicator_fuzz.cc
    case ControlType::kResyncRequest:
    case ControlType::kResyncResponse: return;  // records_fuzz.cc
    case ControlType::kRenew: return;           // empty
  }
}

void check_parcel(ConstBytes body) {
  const Reply reply = parse_reply(body);
  GINNEL_ASSERT(equal(parse_reply(encode_reply(reply)).data, reply.data));
  GINNEL_ASSERT(parse_reply(encode_reply(reply)).headers == reply.headers);
  if (const auto search = parse_job_search(body))
    GINNEL_ASSERT(equal(encode_job_search(*search), body));
  const auto parcel = parse_parcel(body);
  if (!parcel) return;
  ByteVector prefix = to_bytes(parcel->header);
  append_headers(prefix, parcel->headers);
  GINNEL_ASSERT(equal(prefix, body.first(body.size() - parcel->payload.size())));
  GINNEL_ASSERT(encode_headers(decode_headers(parcel->headers)) == parcel->headers);
  if (!parcel->header.deadline_ms) {
    GINNEL_ASSERT(skip_messages(parcel->payload, count_messages(parcel->payload)).empty());
  }
  GINNEL_ASSERT(parcel->header.deadline_ms || count_messages(parcel->payload) > 0);
}

// Feeds `stream` in chunks of `step` bytes. The reader must make progress or fail.
template <class Reader, class Deliver>
void feed(Reader& reader, ConstBytes stream, std::size_t step, Deliver deliver) {
  while (!stream.empty() && !reader.failed()) {
    const std::size_t consumed = reader.feed(stream.first(std::min(step, stream.size())));
    GINNEL_ASSERT(consumed > 0 || reader.failed());
    stream = stream.subspan(consumed);
    GINNEL_ASSERT((reader.bytes_needed() == 0) == (reader.ready() || reader.failed()));
    GINNEL_ASSERT(!reader.ready() || reader.message_size() > 0);
    if (!reader.ready()) continue;
    auto message = reader.take();
    GINNEL_ASSERT(message.body.size() == message.header.body_size());
    deliver(message);
  }
}

}  // namespace

// First byte: bit 0 selects a control or application stream, and the other bits the chunk size.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) return 0;
  const ConstBytes stream = std::as_bytes(std::span(data, size)).subspan(1);
  const std::size_t step = std::size_t{data[0]} / 2 + 1;
  if (data[0] % 2 == 0) {
    ControlReader reader;
    feed(reader, stream, step, [](const ControlReader::Message& message) {
      dispatch(message.header.type, message.body);
    });
  } else {
    KcpStreamReader kcp_reader;
    feed(kcp_reader, stream, step, [](const MessageReader::Message& message) {
      GINNEL_ASSERT(message.body.size() == message.header.size);
      check_parcel(message.body);
    });
  }
  return 0;
}
