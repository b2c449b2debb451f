#include "api/broker/stream_broker.h"

#include "node/messaging/streams.h"
#include "node/node.h"
#include "node/routing/acl/acl_enforcer.h"
#include "proto/wire/files_channel.h"
#include "proto/wire/port_stream.h"

namespace ginnel::broker {

// --- Listeners

void StreamBroker::connect(ClientId client, User user) {
  if (user == User::kOther) unprivileged_.insert(client);
}

// Returns the port that a listener also publishes at the node's addresses. A user who could not
// bind port 22 must not get its connections either, such as while sshd restarts.
std::optional<std::uint16_t> StreamBroker::address_port(ClientId client,
                                                        const std::string& channel) const {
  const auto parsed = wire::PortChannel::parse(channel);
  if (!parsed || parsed->port == 0 || channel != wire::port_channel(parsed->port))
    return std::nullopt;
  if (parsed->port < kFirstUnprivilegedPort && unprivileged_.contains(client)) return std::nullopt;
  return parsed->port;
}

void StreamBroker::unsubscribe(ClientId client, const std::string& channel) {
  core_.streams().unsubscribe(channel);
  if (const auto port = address_port(client, channel)) core_.streams().withdraw_by_address(*port);
}

// --- Opening

void StreamBroker::open(Instant now, ClientId client, const Call& call) {
  const auto port = wire::PortChannel::parse(call.channel);
  if (port && port->is_by_address()) {  // it would bypass this host's firewall
    const Error error{Errc::kUsage, "channel " + call.channel + " is reserved", ""};
    return notify_(client, Completed{call.call, error});
  }
  std::set<Id> avoided;
  for (Reader r(*call.data); avoided.size() < kAvoidedListenersMax;) {
    const auto id = Id::parse(as_string_view(r.take(Id::kTextSize)));
    if (!id) break;
    avoided.insert(*id);
  }
  const Key key{client, call.call};
  opening_.emplace(++next_id_, key);
  opening_by_key_.emplace(key, next_id_);
  core_.streams().open(now, next_id_, call.peer, call.channel, call.timeout, std::move(avoided));
}

// Returns the core's call for a pending open.
std::optional<std::uint64_t> StreamBroker::find_open(const Key& key) const {
  const auto it = opening_by_key_.lower_bound({key, 0});
  if (it == opening_by_key_.end() || it->first != key) return std::nullopt;
  return it->second;
}

// Forgets a pending open, and returns its key.
std::optional<StreamBroker::Key> StreamBroker::take_open(std::uint64_t core_call) {
  const auto entry = opening_.extract(core_call);
  if (entry.empty()) return std::nullopt;
  opening_by_key_.erase({entry.mapped(), core_call});
  return entry.mapped();
}

void StreamBroker::cancel_open(ClientId client, std::uint64_t call) {
  const auto core_call = find_open({client, call});
  if (core_call && take_open(*core_call)) core_.streams().cancel(*core_call);
}

bool StreamBroker::apply(ClientId client, const StreamEarlyData& early) {
  if (const auto core_call = find_open({client, early.call}))
    core_.streams().offer_early_data(*core_call, early.offset, *early.data);
  return true;
}

void StreamBroker::handle_opened(const node::StreamOpened& opened) {
  const auto opening = take_open(opened.call);
  if (!opening) {
    if (opened.stream) core_.streams().release(*opened.stream);  // its client has disconnected
    return;
  }
  const Key key = *opening;
  if (!opened.stream) return notify_(key.client, Completed{key.number, opened.stream.error()});
  // The stream takes the number of the call, and a faulty client may have used that for another
  // one.
  if (entries_.contains(key)) {
    core_.streams().release(*opened.stream);
    const Error error{Errc::kUsage, "the number of the call is in use", ""};
    return notify_(key.client, Completed{key.number, error});
  }
  Entry& entry = add(key, *opened.stream);
  notify_(key.client,
          Completed{.call = key.number, .peer = entry.id.peer, .early_bytes = opened.early_bytes});
  deliver(entry);
  transmit(entry);
}

void StreamBroker::handle_incoming(const node::StreamIncoming& incoming) {
  using Code = wire::StreamReset::Code;
  const node::StreamId& id = incoming.id;
  const auto chosen = choose_listener(incoming.channel);
  if (!chosen) return core_.streams().reject(id, Code::kNotServed);
  const Key listener = *chosen;
  const Key key{listener.client, ++next_id_};
  if (entries_.contains(key)) return core_.streams().reject(id, Code::kRejected);
  if (!core_.streams().accept(id)) return;
  Entry& entry = add(key, id);
  entry.peer = identity_of(id.peer);
  notify_(key.client, StreamAccepted{key.number, listener.number, entry.peer});
  deliver(entry);
}

// The outcome of a stream is invisible here, so the programs take turns, and no time is needed.
std::optional<StreamBroker::Key> StreamBroker::choose_listener(const std::string& requested) {
  const auto port = wire::PortChannel::parse(requested);
  const bool is_by_address = port && port->is_by_address();
  const std::string channel = is_by_address ? wire::port_channel(port->port) : requested;
  std::vector<node::Selector<Key>::Candidate> candidates;
  for (auto [it, end] = listeners_.equal_range(channel); it != end; ++it) {
    if (!is_by_address || address_port(it->second.client, channel))
      candidates.push_back({it->second});
  }
  // Another user must not get a share of a port that root serves, perhaps with an allow list.
  const auto is_other = [&](const auto& one) { return unprivileged_.contains(one.member.client); };
  if (port && !std::ranges::all_of(candidates, is_other)) std::erase_if(candidates, is_other);
  if (candidates.empty()) return std::nullopt;
  // Receivers of files are not interchangeable: a resumed transfer must find its partial file, so
  // the earliest listener gets all streams.
  if (channel == wire::kFilesChannel) return candidates.front().member;
  return candidates[selector_.choose({}, {node::KcpStreamKind::kStream, channel}, candidates)]
      .member;
}

// An application sees exactly what the access rules see.
PeerIdentity StreamBroker::identity_of(const Id& peer) const {
  const acl::Principal principal = core_.access().principal_of(peer);
  return {peer,
          principal.holds_name ? principal.name : "",
          {principal.tags.begin(), principal.tags.end()},
          principal.owner};
}

// A server authorizes its caller by name, tags and owner, which can change while a connection is
// open. No single event covers all such changes, so the identity is compared before data is
// delivered.
void StreamBroker::update_identity(Entry& entry) {
  if (entry.id.locally_initiated) return;
  PeerIdentity current = identity_of(entry.id.peer);
  if (current == entry.peer) return;
  entry.peer = std::move(current);
  notify_(entry.key.client, StreamIdentity{entry.key.number, entry.peer});
}

StreamBroker::Entry& StreamBroker::add(const Key& key, const node::StreamId& id) {
  keys_.emplace(id, key);
  return entries_.emplace(key, Entry{key, id}).first->second;
}

// --- Commands

bool StreamBroker::apply(ClientId client, const auto& command) {
  const auto it = entries_.find({client, command.stream});
  if (it == entries_.end() || it->second.is_closed) return true;
  const bool is_valid = apply(it->second, command);
  if (it->second.is_done) remove(it->second);
  return is_valid;
}

bool StreamBroker::execute(ClientId client, const StreamCommand& command) {
  return std::visit([&](const auto& value) { return this->apply(client, value); }, command);
}

bool StreamBroker::apply(ClientId client, const StreamListen& listen) {
  if (!wire::is_valid_channel(listen.channel) || node::is_private_channel(listen.channel))
    return false;
  const Key key{client, listen.listener};
  const auto [first, last] = listeners_.equal_range(listen.channel);
  const auto it = std::find_if(first, last, [&](const auto& entry) { return entry.second == key; });
  if (listen.is_active && it == last) {
    if (!listener_quota_.has_capacity(client)) return false;
    listener_quota_.add(client);
    listeners_.emplace(listen.channel, key);
    core_.streams().subscribe(listen.channel);
    if (const auto port = address_port(client, listen.channel))
      core_.streams().publish_by_address(*port);
  } else if (!listen.is_active && it != last) {
    listener_quota_.remove(client);
    listeners_.erase(it);
    unsubscribe(client, listen.channel);
  }
  return true;
}

bool StreamBroker::apply(Entry& entry, const StreamWrite& write) {
  const std::size_t size = write.data->size();
  // A client charges the window chunk by chunk, so its last write may exceed it.
  if (entry.is_finished || entry.backlog_cost + size > 2 * kStreamWindowBytes) return false;
  entry.is_finished = size == 0;
  entry.backlog.push_back(write);
  entry.backlog_cost += write.cost();
  backlog_cost_ += write.cost();
  if (entry.backlog.size() == 1) transmit(entry);
  if (entry.backlog.empty() || backlog_cost_ <= kBacklogBytesMax) return true;
  core_.streams().reset(
      entry.id, entry.delivered - entry.consumed,
      Error{Errc::kLimit, "the programs on this node have queued 256 MiB on streams",
            "check for receivers that have stopped reading"});
  transmit(entry);
  return true;
}

bool StreamBroker::apply(Entry& entry, const StreamConsumed& consumed) {
  if (!consume(entry, consumed.bytes_read)) return false;
  deliver(entry);
  return true;
}

bool StreamBroker::apply(Entry& entry, const StreamClose& close) {
  if (!consume(entry, close.bytes_read)) return false;
  entry.is_closed = true;
  std::uint64_t unread = entry.delivered - entry.consumed;
  // One more chunk shows the client that it has left data unread.
  if (auto chunk = core_.streams().take(entry.id); chunk && !chunk->empty()) {
    unread += chunk->size();
    notify_(entry.key.client, StreamData{entry.key.number, *std::move(chunk)});
  }
  (void)consume(entry, entry.delivered);
  if (close.is_reset || !entry.is_finished) {
    core_.streams().reset(entry.id, unread);
    entry.is_done = true;
  } else {
    core_.streams().stop_reading(entry.id, unread);
    transmit(entry);
  }
  return true;
}

bool StreamBroker::consume(Entry& entry, std::uint64_t bytes_read) {
  if (bytes_read < entry.consumed || bytes_read > entry.delivered) return false;
  unconsumed_.remove(entry.key.client, static_cast<std::size_t>(bytes_read - entry.consumed));
  entry.consumed = bytes_read;
  return true;
}

// --- Data

void StreamBroker::handle(const node::Event& event) {
  if (const auto* opened = std::get_if<node::StreamOpened>(&event)) {
    handle_opened(*opened);
  } else if (const auto* incoming = std::get_if<node::StreamIncoming>(&event)) {
    handle_incoming(*incoming);
  } else if (const auto* readable = std::get_if<node::StreamReadable>(&event)) {
    if (Entry* entry = find(readable->id); entry && !entry->is_closed) deliver(*entry);
  } else if (const auto* writable = std::get_if<node::StreamWritable>(&event)) {
    Entry* const entry = find(writable->id);
    if (!entry) return;
    transmit(*entry);
    if (entry->is_done) remove(*entry);
  }
}

StreamBroker::Entry* StreamBroker::find(const node::StreamId& id) {
  const auto it = keys_.find(id);
  return it == keys_.end() ? nullptr : &entries_.at(it->second);
}

void StreamBroker::deliver(Entry& entry) {
  const Key key = entry.key;
  const auto has_window = [&] {
    const std::size_t buffered = unconsumed_.usage(key.client);
    // The client releases the handlers of a failed stream only when it has received the rest.
    return entry.delivered - entry.consumed < stream_window(buffered) ||
           (buffered < kStreamBufferBytesMax && core_.streams().is_terminated(entry.id));
  };
  update_identity(entry);
  while (!entry.is_end_delivered && has_window()) {
    auto chunk = core_.streams().take(entry.id);
    if (!chunk && chunk.error().code == Errc::kWouldBlock) return;
    entry.is_end_delivered = !chunk || chunk->empty();
    if (!chunk) {
      transmit(entry);  // first, so that a flush after the failed read reports the lost writes
      return notify_(key.client, StreamData{key.number, {}, chunk.error()});
    }
    entry.delivered += chunk->size();
    unconsumed_.add(key.client, chunk->size());
    notify_(key.client, StreamData{key.number, *std::move(chunk)});
  }
  if (entry.is_end_delivered && entry.consumed == entry.delivered)
    core_.streams().stop_reading(entry.id);
}

// Writes to a failed stream are discarded. The status reports their loss.
void StreamBroker::write_backlog(Entry& entry) {
  for (; !entry.backlog.empty(); entry.backlog.pop_front()) {
    const StreamWrite& write = entry.backlog.front();
    const ConstBytes data = *write.data;
    if (data.empty()) (void)core_.streams().finish(entry.id);
    while (entry.backlog_offset < data.size()) {
      const auto accepted =
          core_.streams().write(entry.id, data.subspan(entry.backlog_offset), write.data);
      if (!accepted && accepted.error().code == Errc::kWouldBlock) return;
      if (!accepted) break;
      entry.backlog_offset += *accepted;
    }
    entry.backlog_offset = 0;
    entry.backlog_cost -= write.cost();
    backlog_cost_ -= write.cost();
    entry.credit += write.cost();
  }
}

void StreamBroker::transmit(Entry& entry) {
  write_backlog(entry);
  const node::StreamProgress& progress = core_.streams().progress(entry.id);
  notify_(entry.key.client, StreamStatus{entry.key.number, entry.credit, progress.acknowledged,
                                         progress.peer_read, progress.error});
  if (entry.is_closed && progress.peer_read) entry.is_done = true;
}

// --- Teardown

void StreamBroker::remove(Entry& entry) {
  const Key key = entry.key;
  core_.streams().release(entry.id, entry.delivered - entry.consumed);
  (void)consume(entry, entry.delivered);
  backlog_cost_ -= entry.backlog_cost;
  keys_.erase(entry.id);
  entries_.erase(key);
  notify_(key.client, StreamRemoved{key.number});
}

void StreamBroker::disconnect(ClientId client) {
  std::erase_if(listeners_, [&](const auto& entry) {
    if (entry.second.client == client) unsubscribe(client, entry.first);
    return entry.second.client == client;
  });
  unprivileged_.erase(client);
  listener_quota_.remove(client, listener_quota_.usage(client));
  for (auto it = opening_by_key_.lower_bound({Key{client, 0}, 0});
       it != opening_by_key_.end() && it->first.client == client;) {
    const std::uint64_t call = (it++)->first.number;
    cancel_open(client, call);
  }
  const auto last = entries_.lower_bound({client + 1, 0});
  for (auto it = entries_.lower_bound({client, 0}); it != last;) remove((it++)->second);
}

}  // namespace ginnel::broker
