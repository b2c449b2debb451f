// C API: standalone gossip members.
#include <ginnel/memberlist.h>
#include <ginnel/memberlist_c.h>

#include <deque>

#include "api/c/futures.h"

namespace ginnel::c {
namespace {

using gossip::Data;
using gossip::MemberSnapshot;
using gossip::Tuning;

// Borrows from the snapshot.
class SnapshotView {
 public:
  explicit SnapshotView(const MemberSnapshot& member)
      : suspected_by_(to_c_strings(member.suspected_by)) {
    constexpr const char* kStates[] = {"alive", "suspect", "failed", "left"};
    view_ = {sizeof view_,           member.name.c_str(),
             member.address.c_str(), kStates[static_cast<int>(member.state)],
             member.incarnation,     {member.meta.data(), member.meta.size()},
             suspected_by_.data()};
  }
  SnapshotView(const SnapshotView&) = delete;
  const ginnel_memberlist_entry* get() const { return &view_; }

 private:
  std::vector<const char*> suspected_by_;
  ginnel_memberlist_entry view_{};
};

Data to_data(const ginnel_bytes& bytes) {
  const auto span = to_span(bytes.data, bytes.data_size);
  return {span.begin(), span.end()};
}

gossip::Delegate to_delegate(const ginnel_delegate& from, void* user) {
  const auto connect = [](auto& target, auto hook, auto adapter) {
    if (hook) target = std::bind_front(adapter, hook);
  };
  const auto with_member = [user](auto hook, const MemberSnapshot& member, const auto&... text) {
    return hook(user, SnapshotView(member).get(), text.c_str()...);
  };
  const auto with_data = [user](auto hook, const Data& data, auto... join) {
    hook(user, data.data(), data.size(), join...);
  };
  const auto returning_data = [user](auto hook, auto... join) {
    ginnel_bytes bytes{};
    hook(user, join..., &bytes);
    return to_data(bytes);
  };
  gossip::Delegate out;
  connect(out.on_join, from.on_join, with_member);
  connect(out.on_leave, from.on_leave, with_member);
  connect(out.on_update, from.on_update, with_member);
  connect(out.on_suspect, from.on_suspect, with_member);
  connect(out.on_conflict, from.on_conflict, with_member);
  connect(out.accept_alive, from.accept_alive, with_member);
  connect(out.on_message, from.on_message, with_data);
  connect(out.merge_remote_state, from.merge_remote_state, with_data);
  connect(out.local_state, from.local_state, returning_data);
  connect(out.ack_payload, from.ack_payload, returning_data);
  connect(out.on_ping, from.on_ping,
          [user](auto hook, const MemberSnapshot& member, std::chrono::duration<double> rtt,
                 const Data& data) {
            hook(user, SnapshotView(member).get(), rtt.count(), data.data(), data.size());
          });
  connect(out.accept_merge, from.accept_merge,
          [user](auto hook, const std::vector<MemberSnapshot>& members) {
            std::deque<SnapshotView> views;
            std::vector<const ginnel_memberlist_entry*> pointers;
            for (const MemberSnapshot& member : members)
              pointers.push_back(views.emplace_back(member).get());
            return hook(user, pointers.data(), pointers.size());
          });
  return out;
}

// Returns false for an unknown name.
bool apply_tuning(std::string_view name, std::uint32_t value, Tuning& out) {
  const std::map<std::string_view, Tuning::Time Tuning::*> times = {
      {"probe_interval", &Tuning::probe_interval},
      {"probe_timeout", &Tuning::probe_timeout},
      {"gossip_interval", &Tuning::gossip_interval},
      {"gossip_to_the_dead_time", &Tuning::gossip_to_the_dead_time},
      {"push_pull_interval", &Tuning::push_pull_interval},
      {"tcp_timeout", &Tuning::tcp_timeout},
      {"dead_node_reclaim_time", &Tuning::dead_node_reclaim_time},
      {"reconnect_interval", &Tuning::reconnect_interval}};
  const std::map<std::string_view, Tuning::Number Tuning::*> numbers = {
      {"indirect_checks", &Tuning::indirect_checks},
      {"suspicion_mult", &Tuning::suspicion_mult},
      {"suspicion_max_timeout_mult", &Tuning::suspicion_max_timeout_mult},
      {"awareness_max_multiplier", &Tuning::awareness_max_multiplier},
      {"gossip_nodes", &Tuning::gossip_nodes},
      {"retransmit_mult", &Tuning::retransmit_mult}};
  if (times.contains(name)) {
    out.*times.at(name) = std::chrono::milliseconds(value);
  } else if (numbers.contains(name)) {
    out.*numbers.at(name) = value;
  } else if (name == "packet_bytes") {
    out.packet_bytes = value;
  } else if (name == "stream_pings") {
    out.stream_pings = value != 0;
  } else {
    return false;
  }
  return true;
}

Result<gossip::Memberlist, Error> create_member(const ginnel_memberlist_options& from,
                                                const ginnel_delegate& delegate) {
  gossip::MemberlistOptions to;
  if (from.name) to.name = from.name;
  if (from.bind) to.bind = from.bind;
  if (from.advertise) to.advertise = from.advertise;
  if (from.app) to.app = from.app;
  if (from.preset) to.preset = from.preset;
  if (from.protocol) to.protocol = from.protocol;
  if (from.label) to.label = from.label;
  if (from.dir) to.dir = from.dir;
  to.meta = to_data(from.meta);
  for (const ginnel_bytes& key : std::span(from.keys, from.key_count))
    to.keys.push_back(to_data(key));
  to.allowed = to_strings(from.allowed);
  for (const ginnel_tuning& setting : std::span(from.tuning, from.tuning_count)) {
    const std::string name = text_or_empty(setting.name);
    if (!apply_tuning(name, setting.value, to.tuning))
      return Fail(Error{Errc::kUsage, "unknown tuning setting " + name, "see memberlist_tuning.h"});
  }
  to.receive_buffer_bytes = from.receive_buffer_bytes;
  to.verify_incoming = from.accept_plaintext == 0;
  to.verify_outgoing = from.send_plaintext == 0;
  to.insecure = from.insecure != 0;
  to.compress = from.no_compression == 0;
  to.require_node_names = from.require_node_names != 0;
  to.delegate_protocol = {from.delegate_protocol[0], from.delegate_protocol[1],
                          from.delegate_protocol[2]};
  to.delegate = to_delegate(delegate, from.user);
  to.log = to_log_handler(from.log, from.user);
  return gossip::Memberlist::create(std::move(to));
}

int call_infallible(bool args_valid, ginnel_error* error, const std::function<void()>& function) {
  return call(args_valid, error, [&] {
    function();
    return Result<void, Error>();
  });
}

}  // namespace
}  // namespace ginnel::c

using namespace ginnel::c;

extern "C" {

ginnel_memberlist* ginnel_memberlist_create(const ginnel_memberlist_options* options,
                                            ginnel_error* error) {
  const auto from = read_struct(options);
  const auto delegate = read_struct(from ? from->delegate : nullptr);
  const bool valid = from && delegate && (from->keys || from->key_count == 0) &&
                     (from->tuning || from->tuning_count == 0);
  ginnel_memberlist* out = nullptr;
  call(
      valid, error, [&] { return create_member(*from, *delegate); },
      [&](ginnel::gossip::Memberlist list) { out = new ginnel_memberlist{std::move(list)}; });
  return out;
}

void ginnel_memberlist_free(ginnel_memberlist* list) { delete list; }

ginnel_future* ginnel_memberlist_join(ginnel_memberlist* list, const char* const* addresses,
                                      const ginnel_memberlist_join_options* options) {
  return start_future(
      list && addresses,
      [&] {
        return list->list.join(to_strings(addresses),
                               with_timeout<ginnel::gossip::JoinOptions>(options));
      },
      present_count);
}

int ginnel_memberlist_add_seed(ginnel_memberlist* list, const char* address, ginnel_error* error) {
  return call(list && address, error, [&] { return list->list.set(address); });
}

ginnel_future* ginnel_memberlist_leave(ginnel_memberlist* list,
                                       const ginnel_memberlist_leave_options* options) {
  return start_future(
      list, [&] { return list->list.leave(with_timeout<ginnel::gossip::LeaveOptions>(options)); });
}

int ginnel_memberlist_update_node(ginnel_memberlist* list, const void* data, size_t size,
                                  ginnel_error* error) {
  return call(list, error, [&] { return list->list.update_node(to_span(data, size)); });
}

int ginnel_memberlist_send_best_effort(ginnel_memberlist* list, const char* name, const void* data,
                                       size_t size, ginnel_error* error) {
  return call(list && name, error,
              [&] { return list->list.send_best_effort(name, to_span(data, size)); });
}

ginnel_future* ginnel_memberlist_send_reliable(ginnel_memberlist* list, const char* name,
                                               const void* data, size_t size,
                                               const ginnel_memberlist_reliable_options* options) {
  return start_future(list && name, [&] {
    return list->list.send_reliable(name, to_span(data, size),
                                    with_timeout<ginnel::gossip::ReliableOptions>(options));
  });
}

int ginnel_memberlist_send_to(ginnel_memberlist* list, const char* address, const void* data,
                              size_t size, ginnel_error* error) {
  return call(list && address, error,
              [&] { return list->list.send_to(address, to_span(data, size)); });
}

int ginnel_memberlist_broadcast(ginnel_memberlist* list, const void* data, size_t size,
                                const ginnel_memberlist_broadcast_options* options,
                                ginnel_error* error) {
  const auto from = read_struct(options);
  return call(list && from, error, [&] {
    return list->list.broadcast(to_span(data, size), {.subject = text_or_empty(from->subject)});
  });
}

ginnel_future* ginnel_memberlist_ping(ginnel_memberlist* list, const char* name) {
  return start_future(
      list && name, [&] { return list->list.ping(name); },
      [](ResultView& view, std::chrono::duration<double> rtt) { view.rtt_seconds = rtt.count(); });
}

int ginnel_memberlist_add_key(ginnel_memberlist* list, const void* data, size_t size,
                              ginnel_error* error) {
  return call(list, error, [&] { return list->list.add_key(to_span(data, size)); });
}

int ginnel_memberlist_use_key(ginnel_memberlist* list, const void* data, size_t size,
                              ginnel_error* error) {
  return call(list, error, [&] { return list->list.use_key(to_span(data, size)); });
}

int ginnel_memberlist_remove_key(ginnel_memberlist* list, const void* data, size_t size,
                                 ginnel_error* error) {
  return call(list, error, [&] { return list->list.remove_key(to_span(data, size)); });
}

ginnel_metadata* ginnel_memberlist_metadata(ginnel_memberlist* list) {
  return list ? &list->metadata : nullptr;
}

int ginnel_memberlist_shutdown(ginnel_memberlist* list, ginnel_error* error) {
  return call_infallible(list, error, [&] { list->list.shutdown(); });
}

int ginnel_memberlist_members(ginnel_memberlist* list, int all, ginnel_memberlist_entry_fn callback,
                              void* user, ginnel_error* error) {
  return call_infallible(list && callback, error, [&] {
    for (const auto& member : all != 0 ? list->list.all_members() : list->list.members())
      callback(user, SnapshotView(member).get());
  });
}

int ginnel_memberlist_local(ginnel_memberlist* list, ginnel_memberlist_entry_fn callback,
                            void* user, ginnel_error* error) {
  return call_infallible(list && callback, error,
                         [&] { callback(user, SnapshotView(list->list.local()).get()); });
}

int ginnel_memberlist_health_score(ginnel_memberlist* list, int* score, ginnel_error* error) {
  return call_infallible(list && score, error, [&] { *score = list->list.health_score(); });
}

int ginnel_memberlist_stop(ginnel_memberlist* list, ginnel_error* error) {
  return call_infallible(list, error, [&] { list->list.stop(); });
}

int ginnel_memberlist_start(ginnel_memberlist* list, ginnel_error* error) {
  return call_infallible(list, error, [&] { list->list.start(); });
}

int ginnel_memberlist_key_ring(ginnel_memberlist* list, ginnel_data_fn callback, void* user,
                               ginnel_error* error) {
  return call_infallible(list && callback, error, [&] {
    for (const auto& key : list->list.key_ring()) callback(user, key.data(), key.size());
  });
}

int ginnel_memberlist_require_encryption(ginnel_memberlist* list, int incoming, int outgoing,
                                         ginnel_error* error) {
  return call_infallible(list, error,
                         [&] { list->list.require_encryption(incoming != 0, outgoing != 0); });
}

}  // extern "C"
