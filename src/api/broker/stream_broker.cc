#include "api/broker/stream_broker.h"

#include "node/messaging/streams.h"
#include "node/node.h"
#include "node/routing/acl/acl_enforcer.h"
#include "proto/wire/files_channel.h"
#include "proto/wire/port_stream.h"

namespace ginnel::broker {

// --- Listeners

void StreamBroker::connect(ClientId client, User user) { users_[client] = user; }

// The daemon binds the port for all of its programs, so the kernel's rules for users apply here.
Result<void, Error> StreamBroker::claim_port(ClientId client, const std::string& channel) {
  const auto port = wire::published_port(channel);
  if (!port) return {};
  const User user = users_.at(client);
  const std::string context = "cannot publish port " + std::to_string(*port) + ": ";
  if (*port < kFirstUnprivilegedPort && user != kOwner) {
    return Fail(Error{Errc::kPermission,
                      context + "only root and the daemon's user may use a port below 1024",
                      "choose a higher port"});
  }
  const auto holder = listeners_.find(channel);
  if (holder == listeners_.end()) return binder_ ? binder_->bind(*port) : Result<void, Error>();
  if (users_.at(holder->second.client) == user) return {};
  return Fail(Error{Errc::kPortBusy, context + "it is in use by a program of another user",
                    "stop that program, or choose another port"});
}

// Call after removing a listener.
void StreamBroker::unsubscribe(const std::string& channel) {
  core_.streams().unsubscribe(channel);
  const auto port = wire::published_port(channel);
  if (port && binder_ && !listeners_.contains(channel)) binder_->release(*port);
}

std::optional<Error> StreamBroker::refusal(ClientId client, const std::string& channel) const {
  for (const auto& [key, refused] : refusals_) {
    if (key.client == client && refused.channel == channel) return refused.error;
  }
  return std::nullopt;
}

std::vector<Error> StreamBroker::refusals() const {
  constexpr std::size_t kReportedMax = 8;  // any attached program can cause thousands
  std::vector<Error> out;
  for (auto it = refusals_.begin(); it != refusals_.end() && out.size() < kReportedMax; ++it)
    out.push_back(it->second.error);
  return out;
}

void StreamBroker::retry_refused() {
  for (const auto& [key, refused] : std::exchange(refusals_, {})) {
    listener_quota_.remove(key.client);
    (void)apply(key.client, StreamListen{key.number, refused.channel});
  }
}

// --- Opening

void StreamBroker::open(Instant now, ClientId client, const Call& call) {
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
  notify_(key.client, Completed{.call = key.number,
                                .peer = entry.id.peer,
                                .data = ByteVector(opened.is_selected ? 1 : 0),
                                .early_bytes = opened.early_bytes});
  deliver(entry);
  transmit(entry);
}

void StreamBroker::handle_incoming(const node::StreamIncoming& incoming) {
  const auto port = wire::PortChannel::parse_exact(incoming.channel);
  const std::string channel = port ? wire::port_channel(port->port) : incoming.channel;
  std::vector<Key> candidates = listeners_on(channel);
  if (candidates.empty())
    return core_.streams().reject(incoming.id, wire::StreamReset::Code::kNotServed);
  // Receivers of files are not interchangeable: a resumed transfer must find its partial file, so
  // the earliest listener gets all streams.
  if (channel == wire::kFilesChannel) candidates.resize(1);
  if (core_.streams().accept(incoming.id)) assign(incoming.id, channel, std::move(candidates));
}

std::vector<StreamBroker::Key> StreamBroker::listeners_on(const std::string& channel) const {
  std::vector<Key> out;
  for (auto [it, end] = listeners_.equal_range(channel); it != end; ++it) out.push_back(it->second);
  return out;
}

// The outcome of a stream is invisible here, so the programs take turns, and no time is needed.
void StreamBroker::assign(const node::StreamId& id, const std::string& channel,
                          std::vector<Key> candidates) {
  std::vector<node::Selector<Key>::Candidate> members;
  for (const Key& candidate : candidates) members.push_back({candidate});
  const Key listener =
      members[selector_.choose({}, {node::KcpStreamKind::kStream, channel}, members)].member;
  const Key key{listener.client, ++next_id_};
  if (entries_.contains(key))
    return core_.streams().release(id);  // a faulty client uses the number
  Entry& entry = add(key, id);
  entry.peer = identity_of(id.peer);
  if (candidates.size() > 1 && wire::published_port(channel)) {
    std::erase(candidates, listener);
    entry.alternatives = std::move(candidates);
    entry.channel = channel;
  }
  const std::vector<Address> addresses = core_.access().principal_of(id.peer).addresses;
  const bool has_ipv4 = !addresses.empty() && addresses.front().is_v4();
  notify_(key.client, StreamAccepted{key.number, listener.number, entry.peer,
                                     has_ipv4 ? addresses.front().text() : ""});
  deliver(entry);
}

// If the first write is a status that reports no server, gives the stream to another listener of
// the port. Returns true if it has, which removes `entry`.
bool StreamBroker::pass_on(Entry& entry, const StreamWrite& first_write) {
  using wire::PortStatus;
  std::vector<Key> candidates = std::exchange(entry.alternatives, {});
  const std::vector<Key> current = listeners_on(entry.channel);
  std::erase_if(candidates, [&](const Key& key) { return std::ranges::count(current, key) == 0; });
  const auto status = static_cast<PortStatus>(Reader(*first_write.data).u8());
  if (candidates.empty() ||
      (status != PortStatus::kNoListener && status != PortStatus::kUnreachable))
    return false;
  const Entry declined = std::move(entry);
  keys_.erase(declined.id);
  entries_.erase(declined.key);
  const std::size_t size = first_write.data->size();
  notify_(declined.key.client, StreamStatus{declined.key.number, first_write.cost(), size, size});
  notify_(declined.key.client, StreamRemoved{declined.key.number});
  assign(declined.id, declined.channel, std::move(candidates));
  return true;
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
  if constexpr (std::same_as<decltype(command), const StreamWrite&>) {
    if (!it->second.alternatives.empty()) {
      if (pass_on(it->second, command)) return true;
      deliver(it->second);
    }
  }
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
  if (listen.is_active == (it != last || refusals_.contains(key))) return true;
  if (!listen.is_active) {
    listener_quota_.remove(client);
    if (it == last) return refusals_.erase(key) > 0;
    listeners_.erase(it);
    unsubscribe(listen.channel);
    return true;
  }
  if (!listener_quota_.has_capacity(client)) return false;
  listener_quota_.add(client);
  if (const auto claimed = claim_port(client, listen.channel); !claimed) {
    refusals_.emplace(key, Refusal{listen.channel, claimed.error()});
    return true;
  }
  listeners_.emplace(listen.channel, key);
  core_.streams().subscribe(listen.channel);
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
  if (!entry.alternatives.empty()) return;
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
  for (auto it = listeners_.begin(); it != listeners_.end();) {
    const auto current = it++;
    if (current->second.client == client) unsubscribe(listeners_.extract(current).key());
  }
  std::erase_if(refusals_, [&](const auto& entry) { return entry.first.client == client; });
  users_.erase(client);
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
