// A network-wide setting: one record that the network key signs, hubs distribute and every node
// stores. The highest version wins. The encoding of `Record` must start with its version.
#pragma once
#include "node/acl/record_distributor.h"
#include "node/hub_server/hub_server.h"
#include "proto/wire/signing.h"

namespace ginnel::node {

struct NetworkRecordInfo {
  const char* state_name;         // see PersistentState
  const char* title;              // for error messages
  const char* local_alternative;  // the hint for a network in which nobody can sign
};

template <class Record, Result<Record, wire::Drop> (*kParse)(ConstBytes)>
class NetworkRecord : Component {
 public:
  NetworkRecord(const NodeContext& context, const LocalIdentity& own, const HubServer& hub,
                const NetworkRecordInfo& info)
      : Component(context), own_(own), hub_(hub), info_(info), distributor_(context) {}
  void start(ConstBytes stored) {
    auto record = kParse(stored);
    if (!record || !record->is_signed_by(own_.network)) return;
    current_ = *std::move(record);
    distributor_.publish({}, nullptr);
  }

  // Has version 0 if the record was never set. Only unsigned fields may be modified.
  Record& current() { return current_; }
  const Record& current() const { return current_; }

  // Errors: kSharedSecret, kNotAHub, kDenied (no network key).
  Result<void, Error> check_can_sign(Instant now) const {
    const auto fail = [&](Errc code, const char* reason, std::string hint) {
      return Fail(Error{code, std::string("cannot change ") + info_.title + ": " + reason,
                        std::move(hint)});
    };
    if (own_.uses_shared_secret()) {
      return fail(Errc::kSharedSecret, "not supported in a shared-secret network",
                  info_.local_alternative);
    }
    if (!config_.hub)
      return fail(Errc::kNotAHub, "this node is not a hub", "run this command on a hub");
    if (own_.network_key) return {};
    return fail(Errc::kDenied, "this hub does not have the network key", hub_.key_holder_hint(now));
  }
  // Makes `next` the newest version. Requires check_can_sign().
  void sign(Instant now, Record next) {
    next.version = wire::next_key_binding_sequence(wall(now), current_.version);
    next.sign_with(*own_.network_key);
    replace(std::move(next), nullptr);
  }

  // Returns true if the message replaced the current record.
  bool handle_message(Instant now, const Session& session, ConstBytes body) {
    if (own_.uses_shared_secret() || Reader(body).u64le() <= current_.version) return false;
    if (!invalid_record_limiter_.allows(now, *session.id)) return false;
    auto record = kParse(body);
    if (record && record->is_signed_by(own_.network)) {
      replace(*std::move(record), &session);
      return true;
    }
    (void)invalid_record_limiter_.try_consume(now, *session.id);
    return false;
  }
  void handle_session_up(const Session& session) { distributor_.send_all_to(session); }
  // Call after a change, after handle_session_up() and at next_timeout().
  void distribute(Instant now) {
    distributor_.pump(now, Record::kControlType, [&](auto) { return wire::to_bytes(current_); });
  }
  std::optional<Instant> next_timeout() const { return distributor_.next_timeout(); }

 private:
  void replace(Record record, const Session* from) {
    current_ = std::move(record);
    out_.store(info_.state_name, wire::to_bytes(current_));
    distributor_.publish({}, from);
  }

  const LocalIdentity& own_;
  const HubServer& hub_;
  NetworkRecordInfo info_;
  Record current_;
  RecordDistributor<std::monostate> distributor_;
  KeyedTokenBucket<Id> invalid_record_limiter_{kInvalidRecordLimit};
};

}  // namespace ginnel::node
