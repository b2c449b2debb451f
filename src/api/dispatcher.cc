#include "api/dispatcher.h"

#include "api/broker/distributor.h"

namespace ginnel::api {

std::optional<MasterInfo> master_info(const node::Node& core, Instant now) {
  const auto master = core.election_manager().master(now);
  if (!master || !master->is_present) return std::nullopt;
  return MasterInfo{master->id, broker::peer_name(core, now, master->id), master->fence,
                    core.election_manager().is_master(now)};
}

void Dispatcher::handle(node::Node& core, Instant now, const node::Event& event) {
  if (const auto* opened = std::get_if<node::StreamOpened>(&event)) {
    complete(*opened);
  } else if (const auto* incoming = std::get_if<node::StreamIncoming>(&event)) {
    accept_stream(core, *incoming);
  } else if (const auto* readable = std::get_if<node::StreamReadable>(&event)) {
    stream_handlers_.call_readable(readable->id);
    remove_if_closed(core, readable->id);
  } else if (const auto* stream_writable = std::get_if<node::StreamWritable>(&event)) {
    stream_handlers_.call_writable(stream_writable->id);
    remove_if_closed(core, stream_writable->id);
  } else if (const auto* changed = std::get_if<node::PeerChanged>(&event)) {
    report_path(core, now, changed->id);
  } else if (const auto* election = std::get_if<node::MasterChanged>(&event)) {
    if (!election->members_only && !masters_.empty()) masters_.call(master_info(core, now));
  } else if (const auto* gossiped = std::get_if<node::GossipEvent>(&event)) {
    if (const auto* change = std::get_if<swim::metadata::Changed>(&gossiped->event)) {
      return shared_.call(core.cluster().agent()->shared().store(), &change->key);
    }
    if (std::holds_alternative<swim::metadata::Resynced>(gossiped->event))
      return shared_.call(core.cluster().agent()->shared().store(), nullptr);
    if (members_.empty()) return;
    if (const auto member = core.cluster().member_for_event(gossiped->event))
      members_.call(*member);
  }
}

void Dispatcher::complete(const node::StreamOpened& opened) {
  const auto it = opening_.find(opened.call);
  if (it == opening_.end()) return;
  const OpenedHandler done = std::move(it->second);
  opening_.erase(it);
  done(opened.stream);
}

// The subscriber may have been removed since the core checked.
void Dispatcher::accept_stream(node::Node& core, const node::StreamIncoming& incoming) {
  const auto it = incoming_streams_.find(incoming.channel);
  if (it == incoming_streams_.end() || it->second.empty()) {
    return core.streams().reject(incoming.id, wire::StreamReset::Code::kNotServed);
  }
  if (core.streams().accept(incoming.id)) it->second.call_first(incoming.id);
}

// Drops the handlers of a terminated stream. This breaks the reference cycle of a handler that
// captures its own stream.
void Dispatcher::remove_if_closed(const node::Node& core, const node::StreamId& id) {
  if (core.streams().is_terminated(id)) (void)stream_handlers_.remove(id);
}

std::uint64_t Dispatcher::add_stream(node::Node& core, std::string_view channel,
                                     IncomingStreamHandler handler) {
  const std::uint64_t handler_id = next_id_++;
  incoming_streams_.try_emplace(std::string(channel))
      .first->second.add(handler_id, std::move(handler));
  core.streams().subscribe(channel);
  return handler_id;
}

void Dispatcher::open_stream(node::Node& core, Instant now, std::string_view peer,
                             std::string_view channel, Nanoseconds timeout, OpenedHandler done) {
  const std::uint64_t call = next_id_++;
  opening_.emplace(call, std::move(done));
  core.streams().open(now, call, peer, channel, timeout);
}

void Dispatcher::report_path(node::Node& core, Instant now, const Id& id) const {
  if (paths_.empty()) return;
  if (const auto info = core.status().peer_info(now, id)) paths_.call(*info);
}

std::uint64_t Dispatcher::add_path(PathHandler handler) {
  paths_.add(next_id_, std::move(handler));
  return next_id_++;
}

std::uint64_t Dispatcher::add_member(MemberHandler handler) {
  members_.add(next_id_, std::move(handler));
  return next_id_++;
}

std::uint64_t Dispatcher::add_master(node::Node& core, MasterHandler handler) {
  masters_.add(next_id_, std::move(handler));
  core.election_manager().reemit_master_changed();
  return next_id_++;
}

std::uint64_t Dispatcher::add_shared(SharedChangeHandler handler) {
  shared_.add(next_id_, std::move(handler));
  return next_id_++;
}

void Dispatcher::remove(node::Node& core, std::uint64_t handler_id) {
  if (paths_.remove(handler_id) || members_.remove(handler_id) || shared_.remove(handler_id) ||
      masters_.remove(handler_id)) {
    return;
  }
  for (auto it = incoming_streams_.begin(); it != incoming_streams_.end(); ++it) {
    if (!it->second.remove(handler_id)) continue;
    core.streams().unsubscribe(it->first);
    if (it->second.empty()) incoming_streams_.erase(it);
    return;
  }
}

void Dispatcher::fail_all() {
  for (auto& [call_id, done] : std::exchange(opening_, {})) {
    done(Fail(node_closed_error()));
  }
  (void)stream_handlers_.remove_all();
}

}  // namespace ginnel::api
