// The application-facing operations of Agent, which forward to its layers.
#include "proto/swim/agent.h"

namespace ginnel::swim {

// ---- shared metadata ----

Result<metadata::Version, metadata::WriteError> Agent::put(Instant now, const metadata::Key& key,
                                                           ConstBytes value) {
  if (!metadata_.can_order_writes(now)) return Fail(metadata::WriteError::kWrongClock);
  auto out = metadata_.put(now, key, value);
  process_events(now);
  return out;
}

Result<metadata::Version, metadata::WriteError> Agent::erase(Instant now,
                                                             const metadata::Key& key) {
  if (!metadata_.can_order_writes(now)) return Fail(metadata::WriteError::kWrongClock);
  auto out = metadata_.erase(now, key);
  process_events(now);
  return out;
}

// ---- memberlist ----

ByteVector Agent::wrap_user_message(ConstBytes message) const {
  ByteVector out;
  if (app_ == AppProtocol::kGinnel && !message.empty()) out.push_back(kUserEnvelope);
  out.insert(out.end(), message.begin(), message.end());
  return out;
}

Result<void, Drop> Agent::broadcast(Instant now, ConstBytes message, std::string_view key) {
  return swim_.broadcast(now, key, wrap_user_message(message));
}

Result<void, Drop> Agent::send_to(const Endpoint& to, ConstBytes message) {
  return swim_.send_to(to, wrap_user_message(message));
}

Result<void, Drop> Agent::ping(Instant now, std::string_view name) { return swim_.ping(now, name); }

void Agent::set_delegate(Swim::Delegate delegate) {
  delegate_ = std::move(delegate);
  install_delegate();
}

void Agent::install_delegate() {
  Swim::Delegate delegate = app_ == AppProtocol::kSerf ? Swim::Delegate() : delegate_;
  if (app_ == AppProtocol::kGinnel && delegate.accepts_message) {
    delegate.accepts_message = [this](ConstBytes message) {
      return message.empty() || message[0] != kUserEnvelope ||
             delegate_.accepts_message(message.subspan(1));
    };
  }
  swim_.set_delegate(std::move(delegate));
}

void Agent::provide_state(Instant now, bool join, ConstBytes state) {
  swim_.provide_state(now, join, state);
  process_events(now);
}

Result<void, Drop> Agent::send_best_effort(Instant, std::string_view name, ConstBytes message) {
  return swim_.send_best_effort(name, wrap_user_message(message));
}

Result<StreamId, Drop> Agent::send_reliable(Instant now, std::string_view name,
                                            ConstBytes message) {
  auto out = swim_.send_reliable(now, name, wrap_user_message(message));
  process_events(now);
  return out;
}

// ---- serf ----

Result<void, Drop> Agent::event(Instant now, std::string_view name, ConstBytes payload,
                                bool coalesce) {
  auto out = serf_.event(now, name, payload, coalesce);
  process_events(now);
  return out;
}

Result<serf::QueryNumber, Drop> Agent::query(Instant now, std::string_view name, ConstBytes payload,
                                             const serf::QueryOptions& options) {
  auto out = serf_.query(now, name, payload, options);
  process_events(now);
  return out;
}

bool Agent::respond(Instant now, std::uint64_t ticket, ConstBytes payload) {
  const bool is_sent = serf_.respond(now, ticket, payload);
  process_events(now);
  return is_sent;
}

void Agent::end_queries(Instant now) {
  serf_.end_queries();
  process_events(now);
}

Result<serf::QueryNumber, Drop> Agent::key_query(Instant now, serf::KeyOp op, ConstBytes key) {
  auto out = serf_.key_query(now, op, key);
  process_events(now);
  return out;
}

serf::KeyOutcome Agent::change_keys(serf::KeyOp op, ConstBytes key) {
  serf::KeyOutcome out = serf::apply(op, key, swim_.framer().keys());
  if (out.changed) events_.emplace_back(serf::KeyChanged{op, key_fingerprint(key)});
  return out;
}

}  // namespace ginnel::swim
