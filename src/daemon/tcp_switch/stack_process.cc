#include "daemon/tcp_switch/stack_process.h"

#include <poll.h>
#include <sys/socket.h>

#include <csignal>

#include "base/printable.h"
#include "base/writer.h"
#include "daemon/tcp_switch/stack_driver.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "io/system_error.h"

namespace ginnel::tcp_switch {
namespace {

// RFC 6335 section 6.
constexpr std::uint32_t kFirstEphemeralPort = 49152;
constexpr std::uint32_t kEphemeralPorts = 16384;
// Below the ports that the peer itself uses, with this stack or with Linux.
constexpr std::uint32_t kFirstTransparentPort = 16384;
static_assert(StackProcess::kFlowsMax < kEphemeralPorts, "dial() must find a free port");

constexpr int kStopTimeoutMs = 250;
constexpr std::size_t kLoggedOutputBytesMax = 2048;
constexpr int kDiscardedPacketsMax = 4096;

constexpr std::size_t flows_per_peer(std::size_t connection_limit) {
  return connection_limit + StackProcess::kEndedFlowsPerPeerMax;
}

static_assert(3 * flows_per_peer(kConnectionLimitMax) < StackProcess::kFlowsMax,
              "a peer's two addresses must leave a full share to the others");

auto& count_of(auto& counts, const Flow& flow) {
  return counts[(std::size_t{flow.local_port} * 31 + flow.remote.port) % counts.size()];
}

}  // namespace

Result<std::unique_ptr<StackProcess>, Error> StackProcess::open(io::EventLoop& loop,
                                                                DropCounters& drops,
                                                                Options options) {
  const auto entropy = io::entropy();
  if (!entropy) return Fail(entropy.error());
  auto packets = io::Tun::open_socket_pair();
  if (!packets) return Fail(packets.error());
  std::unique_ptr<StackProcess> out(
      new StackProcess(loop, drops, std::move(options), *std::move(packets)));
  out->port_counter_ = Rng(*entropy).u32();
  const auto watched = out->start_on_demand();
  if (!watched) return Fail(watched.error());
  return out;
}

StackProcess::StackProcess(io::EventLoop& loop, DropCounters& drops, Options options,
                           io::Tun::Pair packets)
    : loop_(loop),
      drops_(drops),
      options_(std::move(options)),
      packets_(std::move(packets)),
      first_port_(options_.mode == TcpStack::Mode::kHost ? kFirstEphemeralPort
                                                         : kFirstTransparentPort),
      flow_quota_({.total = kFlowsMax, .per_owner = flows_per_peer(options_.connection_limit)}) {}

StackProcess::~StackProcess() {
  stop();
  loop_.unwatch(packets_.first->fd());
  loop_.remove(start_);
}

void StackProcess::stop() {
  if (!child_) return;
  ::shutdown(link_.fd(), SHUT_WR);
  pollfd hangup{link_.fd(), 0, 0};
  ::poll(&hangup, 1, kStopTimeoutMs);
  kill_child();
  loop_.unwatch(link_.fd());
}

void StackProcess::configure(std::vector<Address> addresses, std::set<std::uint16_t> ports) {
  addresses_ = std::move(addresses);
  ports_ = std::move(ports);
  if (is_needed_) send_configuration();
}

// The child does not choose the port, because the flows determine which packets it may send.
DialResult StackProcess::dial(const Address& source, const Endpoint& to) {
  if (flows_.size() >= kFlowsMax) return Fail(ENOBUFS);
  // The transparent stack dials at the request of a peer.
  if (options_.mode == TcpStack::Mode::kTransparent && !flow_quota_.has_capacity(source))
    return Fail(ENOBUFS);
  if (!is_needed_) schedule_start();
  Flow flow{.remote = to};
  do {
    flow.local_port = static_cast<std::uint16_t>(first_port_ + port_counter_++ % kEphemeralPorts);
  } while (flows_.contains({source, flow}));
  add_flow({source, flow}, Role::kClient);
  next_id_ += 2;
  link_.send({LinkMessage::Type::kDial, flow, source, next_id_});
  return std::unique_ptr<Connection>(link_.open(next_id_));
}

void StackProcess::accept(ConstBytes syn) {
  const auto ip = dataplane::IpPacket::parse(syn);
  const PacketKind kind = ip ? classify(syn, *ip, {&ip->destination, 1}) : PacketKind();
  const auto* const segment = std::get_if<TcpSegment>(&kind);
  if (!segment) return;
  const BoundFlow flow{ip->destination, segment->flow};
  if (!has_space_for(flow) || role_in(flow) == Role::kClient) return drops_.count(Drop::kLimit);
  if (!is_needed_) schedule_start();
  // Repetitions of a SYN must not fill the backlog of the link.
  if (role_in(flow) && link_.has_backlog()) return;
  add_flow(flow, Role::kServer);
  link_.send({LinkMessage::Type::kAccept, flow.flow, flow.local}, syn);
}

void StackProcess::flush() {
  if (!child_) return;
  if (link_.has_failed()) return restart(kill_child());
  loop_.set_interest(link_.fd(), {.read = true, .write = link_.has_backlog()});
}

Result<void, Error> StackProcess::start_on_demand() {
  is_needed_ = false;
  return loop_.watch(packets_.first->fd(), {.read = true}, [this](io::Ready) { schedule_start(); });
}

void StackProcess::discard_traffic() {
  for (int i = 0; i < kDiscardedPacketsMax; ++i) {
    if (::recv(packets_.first->fd(), nullptr, 0, MSG_DONTWAIT) < 0) break;
  }
  while (!flows_.empty()) remove_flow(BoundFlow(flows_.begin()->first));
}

void StackProcess::schedule_start() {
  const Instant now = io::now();
  is_needed_ = true;
  loop_.unwatch(packets_.first->fd());
  loop_.set(start_, std::max(now, kStartRate.next_allowed(starts_full_at_)));
  link_.set_limit(connection_limit());
  link_.send({.type = LinkMessage::Type::kLimit, .value = connection_limit()});
  std::erase_if(quarantined_, [&](const auto& entry) { return entry.second <= now; });
  for (const auto& [peer, end] : quarantined_) {
    const auto remaining = static_cast<std::uint64_t>((end - now).count());
    link_.send({.type = LinkMessage::Type::kQuarantine, .address = peer, .value = remaining});
  }
  send_configuration();
  for (const auto& [flow, entry] : flows_)
    link_.send({LinkMessage::Type::kFlowLost, flow.flow, flow.local});
}

// The addresses come last, because a new stack ignores all packets until it has them.
void StackProcess::send_configuration() {
  ByteVector ports(ports_.size() * sizeof(std::uint16_t));
  Writer writer(ports);
  for (const std::uint16_t port : ports_) writer.u16be(port);
  if (options_.mode == TcpStack::Mode::kHost) link_.send({LinkMessage::Type::kPorts}, ports);
  link_.send({LinkMessage::Type::kAddresses}, std::as_bytes(std::span(addresses_)));
}

void StackProcess::start() {
  kStartRate.try_consume(io::now(), starts_full_at_);
  if (const auto spawned = spawn(); !spawned) restart(spawned.error().text);
}

Result<void, Error> StackProcess::spawn() {
  int ends[2];
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, ends) != 0)
    return Fail(io::system_error(errno, Errc::kInternal, "open a socket pair"));
  const io::Fd child_end(ends[0]);
  link_.attach(io::Fd(ends[1]));
  auto watched = loop_.watch(link_.fd(), {.read = true}, [this](io::Ready) {
    link_.handle_ready(
        [this](const LinkMessage& message, ConstBytes) { return handle_message(message); });
  });
  if (!watched) return watched;

  io::ChildProcess::Options options{.mode = io::ChildProcess::Mode::kCapture,
                                    .environment = {},
                                    .inherit_environment = false,
                                    .input = &child_end,
                                    .output = &packets_.first->descriptor()};
  if (const char* const path = std::getenv("LD_LIBRARY_PATH"))
    options.environment["LD_LIBRARY_PATH"] = path;
  const std::string argument(options_.mode == TcpStack::Mode::kHost ? kHostStackArgument
                                                                    : kTransparentStackArgument);
  // This is the running version even after an upgrade has replaced the file.
  auto child = io::ChildProcess::spawn({"/proc/self/exe", argument}, options);
  if (!child) return Fail(child.error());
  child_ = *std::move(child);
  return {};
}

bool StackProcess::handle_message(const LinkMessage& message) {
  using enum LinkMessage::Type;
  switch (message.type) {
    case kStarted: has_started_ = true; return true;
    case kAccepted: return handle_accepted(message);
    case kFlowEnded:
      options_.before_flow_ends();
      remove_flow({message.address, message.flow});
      return true;
    case kDropped:
      if (message.id >= DropCounters::kReasons) return false;
      drops_.count(static_cast<Drop>(message.id), message.value);
      return true;
    case kCrashed:
      if (quarantined_.size() < kQuarantinedMax)
        quarantined_[message.address] = io::now() + kQuarantineTime;
      return false;
    default: return false;
  }
}

bool StackProcess::handle_accepted(const LinkMessage& message) {
  if (message.id % 2 == 0) return false;
  auto connection = link_.open(message.id);
  if (!connection) return false;
  const BoundFlow flow{message.address, message.flow};
  if (options_.mode == TcpStack::Mode::kHost && has_space_for(flow)) add_flow(flow, Role::kServer);
  if (role_in(flow) == Role::kServer) {
    options_.on_accepted(flow, std::move(connection));
  } else {
    drops_.count(Drop::kLimit);
  }
  return true;
}

const Address& StackProcess::peer_of(const BoundFlow& flow) const {
  return peer_end(flow.local, flow.flow.remote.address, addresses_);
}

bool StackProcess::has_space_for(const BoundFlow& flow) const {
  return flows_.contains(flow) || flow_quota_.has_capacity(peer_of(flow));
}

void StackProcess::add_flow(const BoundFlow& flow, Role role) {
  const std::lock_guard lock(mutex_);
  const auto [entry, is_new] = flows_.try_emplace(flow, FlowEntry{role, peer_of(flow)});
  entry->second.role = role;
  if (!is_new) return;
  ++count_of(flow_counts_, flow.flow);
  flow_quota_.add(entry->second.peer);
  has_flows_ = true;
}

void StackProcess::remove_flow(const BoundFlow& flow) {
  const std::lock_guard lock(mutex_);
  const auto entry = flows_.extract(flow);
  if (entry.empty()) return;
  --count_of(flow_counts_, flow.flow);
  flow_quota_.remove(entry.mapped().peer);
  has_flows_ = !flows_.empty();
}

std::optional<StackProcess::Role> StackProcess::role_in(const BoundFlow& flow) const {
  if (count_of(flow_counts_, flow.flow) == 0) return std::nullopt;
  const std::lock_guard lock(mutex_);
  const auto found = flows_.find(flow);
  return found == flows_.end() ? std::nullopt : std::optional(found->second.role);
}

// Returns how it ended. The child can neither delay SIGKILL nor pass its pipe to another process.
std::string StackProcess::kill_child() {
  child_->signal(SIGKILL);
  std::string out = "exit status " + std::to_string(child_->wait().code);
  const std::string output = child_->communicate().value_or("");
  if (!output.empty()) out += ": " + printable(output.substr(0, kLoggedOutputBytesMax));
  child_.reset();
  return out;
}

void StackProcess::restart(const std::string& reason) {
  drops_.count(Drop::kStackRestart);
  options_.on_failure(reason);
  loop_.unwatch(link_.fd());
  link_.reset();
  if (std::exchange(has_started_, false)) return schedule_start();
  // The next child would probably not start either.
  discard_traffic();
  if (!start_on_demand()) schedule_start();
}

}  // namespace ginnel::tcp_switch
