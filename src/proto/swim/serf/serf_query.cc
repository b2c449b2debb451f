// Sending and responding to serf queries.
#include "proto/swim/scaling.h"
#include "proto/swim/serf/serf.h"

namespace ginnel::swim::serf {
namespace {

constexpr std::string_view kInternalPrefix = "_serf_";  // internal_query.go
constexpr std::string_view kPing = "_serf_ping";
constexpr std::string_view kConflict = "_serf_conflict";
constexpr std::uint32_t kQueryTimeoutMult = 16;  // serf config.go
constexpr Nanoseconds kQuerySkewMax = 5min;

}  // namespace

Result<QueryNumber, Drop> Serf::key_query(Instant now, KeyOp op, ConstBytes key) {
  return query(now, query_name(op), encode(KeyRequest{key}), {.ack = false});
}

Result<QueryNumber, Drop> Serf::query(Instant now, std::string_view name, ConstBytes payload,
                                      const QueryOptions& options) {
  if (pending_.size() == kQueriesMax) return Fail(Drop::kQueueFull);
  std::vector<ByteVector> filters;
  if (!options.names.empty()) filters.push_back(name_filter(options.names));
  for (const auto& [tag, pattern] : options.tags) filters.push_back(tag_filter(tag, pattern));
  const std::size_t n = swim_.alive_count();
  Query query{.ltime = queries_seen_.clock().time(),
              .id = rng_.u32(),
              .source = swim_.config().advertise,
              .source_node = local_name(),
              .filters = {},
              .flags = options.ack ? kFlagAck : 0,
              .relay_factor = options.relay_factor,
              .timeout = std::min(options.timeout, kQueryTimeoutMax),
              .name = name,
              .payload = payload,
              .signed_at = authenticator() == nullptr ? 0 : unix_seconds(now)};
  for (const ByteVector& filter : filters) query.filters.emplace_back(filter);
  if (!within_filter_limits(query.filters)) return Fail(Drop::kTooLarge);
  if (query.timeout <= 0ns) {
    query.timeout = swim_.config().gossip_interval * retransmit_limit(kQueryTimeoutMult, n);
  }
  ByteVector message = encode(query);
  append_signature(authenticator(), ClaimType::kQuery, message);
  if (message.size() > kQueryBytesMax) return Fail(Drop::kTooLarge);
  const QueryNumber number(++last_query_number_);
  const QueryKey key{query.ltime, query.id};
  pending_.emplace(key, PendingQuery{number, {}, {}, std::string(name), options});
  deadlines_.set(key, now + query.timeout);
  handle_query(now, query, message);
  return number;
}

// With an Authenticator, the reply address must belong to the verified originator.
void Serf::receive_query(Instant now, const Endpoint& from, const Query& query,
                         ConstBytes message) {
  if (queries_seen_.contains(query.ltime, query.id)) return;
  const SignedMessage part = split_signature(message);
  // Anyone can replay a signed query, and queries_seen_ does not survive a restart.
  if (authenticator() != nullptr && !part.signature.empty()) {
    const Instant earliest =
        std::max(started_, now - std::clamp(query.timeout, 0ns, kQueryTimeoutMax));
    if (query.signed_at < unix_seconds(earliest + clock_lag_ - kQuerySkewMax)) return count_drop();
  }
  const bool verified = swim_.admits(query.source_node, query.source) &&
                        swim_.verify(now, {.type = ClaimType::kQuery,
                                           .member = query.source_node,
                                           .from = from,
                                           .content = part.content,
                                           .signature = part.signature});
  if (verified) return handle_query(now, query, message);
  count_drop();
  if (authenticator() != nullptr) authenticator()->look_up(query.source_node);
}

void Serf::receive_response(Instant now, const Endpoint& from, const QueryResponse& response) {
  // Every member sees the query, including those that it is not meant for.
  const auto was_asked = [&](const PendingQuery& query) {
    const auto& names = query.options.names;
    return (names.empty() || std::ranges::count(names, response.from) > 0) &&
           may_deliver(now, {ClaimType::kQuery, query.name, local_name(), response.from},
                       unix_seconds(now));
  };
  const auto pending = pending_.find({response.ltime, response.id});
  if (pending != pending_.end() &&
      swim_.verify(now,
                   {.type = ClaimType::kQueryResponse, .member = response.from, .from = from}) &&
      was_asked(pending->second))
    handle_response(response);
  else
    count_drop();
}

void Serf::handle_query(Instant now, const Query& query, ConstBytes message) {
  if (!queries_seen_.add(query.ltime, query.id)) return;
  state_changed_ = true;
  const bool is_own = query.source_node == local_name();
  if ((query.flags & kFlagNoBroadcast) == 0 && (is_own || swim_.forwards()))
    broadcast(now, message);
  const Access access{ClaimType::kQuery, query.name, query.source_node, local_name()};
  if (matches_filters(query) && may_deliver(now, access, query.signed_at))
    execute_query(now, query);
}

// Sees only the tags in the node metadata, not those that overflow into the shared store.
bool Serf::matches_filters(const Query& query) const {
  if (query.filters.empty()) return true;
  const Tags tags = decode_tags_or_role(swim_.config().meta);
  return matches_all_filters(query.filters, local_name(), tags);
}

void Serf::execute_query(Instant now, const Query& query) {
  if ((query.flags & kFlagAck) != 0) respond(query, kFlagAck, {});
  if (!query.name.starts_with(kInternalPrefix)) return open_query(now, query);
  if (query.name == kPing) return;  // the ack is the response
  if (query.name == kConflict) return respond_to_conflict(query);
  if (const auto op = parse_key_op(query.name)) return respond_to_key_query(query, *op);
  count_drop();
}

// Tickets are random, so that a late response cannot answer another query after a restart.
void Serf::open_query(Instant now, const Query& query) {
  open_queries_.remove_if([&](const OpenQuery& old) { return old.deadline <= now; });
  if (open_queries_.size() == kOpenQueriesMax) open_queries_.pop_front();
  OpenQuery& open = open_queries_.emplace_back();
  open.ticket = rng_.u64();
  open.deadline = now + std::clamp(query.timeout, 0ns, kQueryTimeoutMax);
  open.query.ltime = query.ltime;
  open.query.id = query.id;
  open.query.source = query.source;
  open.query.relay_factor = query.relay_factor;
  emit(QueryReceived{std::string(query.name), to_vector(query.payload), query.ltime,
                     std::string(query.source_node), open.ticket, open.deadline,
                     response_bytes_max(query)});
}

std::uint32_t Serf::response_bytes_max(const Query& query) const {
  constexpr std::size_t kLengthBytes = 2;  // which an empty payload lacks
  const ByteVector empty = encode(QueryResponse{query.ltime, query.id, local_name(), 0, {}});
  return static_cast<std::uint32_t>(kResponseBytesMax - empty.size() - kLengthBytes);
}

bool Serf::respond(Instant now, std::uint64_t ticket, ConstBytes payload) {
  const auto open = std::ranges::find(open_queries_, ticket, &OpenQuery::ticket);
  if (open == open_queries_.end() || open->deadline <= now ||
      payload.size() > response_bytes_max(open->query))
    return false;
  respond(open->query, 0, payload);
  open_queries_.erase(open);
  return true;
}

void Serf::respond(const Query& query, std::uint32_t flags, ConstBytes payload) {
  const QueryResponse response{query.ltime, query.id, local_name(), flags, payload};
  if (pending_.contains({query.ltime, query.id})) return handle_response(response);
  const ByteVector message = encode(response);
  if (message.size() > kResponseBytesMax || query.source.address.is_unspecified())
    return count_drop();
  if (!swim_.send_to(query.source, message)) count_drop();
  // Do not relay responses when there is an Authenticator: they cannot be authenticated, and would
  // let one query cause all-to-all traffic.
  if (query.relay_factor > 0 && authenticator() == nullptr) relay(query, message);
}

// Also sends the response through other members, to tolerate lossy links (relayResponse in
// query.go).
void Serf::relay(const Query& query, ConstBytes response) {
  std::vector<MemberInfo> members = swim_.members();
  std::erase_if(members, [&](const MemberInfo& m) {
    return m.state != State::kAlive || m.name == local_name();
  });
  if (members.size() < query.relay_factor) return;
  ByteVector message;
  write(Relay{query.source, response}, message);
  for (std::size_t i = 0; i < query.relay_factor; ++i) {
    std::swap(members[i], members[i + rng_.index(members.size() - i)]);
    if (!swim_.send_to(members[i].endpoint, message)) count_drop();
  }
}

// Votes in serf's name conflict resolution. The disputed member abstains.
void Serf::respond_to_conflict(const Query& query) {
  const std::string_view name = as_string_view(query.payload);
  if (name == local_name()) return;
  const auto member = swim_.member(name);
  if (!member) return;
  const Tags tags = decode_tags_or_role(member->meta);
  respond(query, 0,
          encode(ConflictResponse{.name = member->name,
                                  .endpoint = member->endpoint,
                                  .tags = {tags.begin(), tags.end()},
                                  .vsn = member->vsn}));
}

void Serf::respond_to_key_query(const Query& query, KeyOp op) {
  const auto request = parse_payload<KeyRequest>(Type::kKeyRequest, query.payload);
  if (!request) return count_drop();
  const ByteVector key = to_vector(request->key);
  const KeyOutcome outcome = apply(op, key, swim_.framer().keys());
  if (outcome.changed) emit(KeyChanged{op, key_fingerprint(key)});
  respond(query, 0, encode(outcome.response));
}

void Serf::handle_response(const QueryResponse& response) {
  const auto it = pending_.find({response.ltime, response.id});
  if (it == pending_.end()) return count_drop();
  PendingQuery& pending = it->second;
  // Bounds the memory used by forged names.
  if (pending.acked.size() + pending.responded.size() > 2 * swim_.config().members_max) return;
  const std::string from(response.from);
  if (response.is_ack()) {
    if (pending.acked.insert(from).second) emit(QueryAck{pending.number, from});
  } else if (pending.responded.insert(from).second) {
    emit(QueryResponseReceived{pending.number, from, to_vector(response.payload)});
    if (pending.responded.size() == pending.options.responses_max) end_query(it->first);
  }
}

void Serf::end_query(QueryKey key) {
  emit(QueryDone{pending_.at(key).number});
  pending_.erase(key);
  deadlines_.stop(key);
}

void Serf::end_queries() {
  while (!pending_.empty()) end_query(pending_.begin()->first);
}

void Serf::handle_relay(ConstBytes body) {
  if (authenticator() != nullptr) return count_drop();
  const auto relay = Relay::parse(body);
  if (!relay || !swim_.send_to(relay->to, relay->message)) count_drop();
}

}  // namespace ginnel::swim::serf
