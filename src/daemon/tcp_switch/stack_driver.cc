#include "daemon/tcp_switch/stack_driver.h"

#include <poll.h>
#include <sys/prctl.h>
#include <sys/time.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <list>

#include "base/reader.h"
#include "bridge/splice.h"
#include "daemon/tcp_switch/sandbox.h"
#include "daemon/tcp_switch/stack_link.h"
#include "daemon/tcp_switch/tcp_stack.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "runtime/forwarding/tun_batch.h"

namespace ginnel::tcp_switch {
namespace {

// A Unix socket is writable while three quarters of its buffer are free, which holds this many.
constexpr int kPacketsPerBatch = 64;
// The limit between two ticks. It counts CPU time, so that a starved process does not reach it.
constexpr timeval kWatchdogTime{2, 0};
constexpr timespec kCrashReportTimeout{1, 0};

// The peer whose packet is being handled. Global for the signal handler.
std::atomic<const Address*> current_peer = nullptr;

void report_crash(int signal) {
  if (const Address* const peer = current_peer) {
    const LinkMessage message{.type = LinkMessage::Type::kCrashed, .address = *peer};
    pollfd writable{STDIN_FILENO, POLLOUT, 0};
    ::ppoll(&writable, 1, &kCrashReportTimeout, nullptr);
    [[maybe_unused]] const ssize_t written = ::write(STDIN_FILENO, &message, sizeof message);
  }
  ::_exit(128 + signal);
}

// Expiry raises SIGPROF, which is handled as a crash.
void restart_watchdog() {
  const itimerval timer{.it_interval = {}, .it_value = kWatchdogTime};
  ::setitimer(ITIMER_PROF, &timer, nullptr);
}

[[noreturn]] void exit_with(const Error& error) {
  std::fputs(error.text.c_str(), stderr);
  ::_exit(1);
}

class StackDriver {
 public:
  StackDriver(io::Fd packets, Rng rng, TcpStack::Mode mode)
      : device_(io::Tun::adopt_socket(std::move(packets))), stack_(std::move(rng), drops_, mode) {
    link_.attach(io::Fd(STDIN_FILENO));
  }

  // Returns when the daemon has closed the link.
  void run();

 private:
  // The two halves of a connection. They move into the splice once it is established.
  struct Entry {
    std::unique_ptr<LinkConnection> daemon;
    std::unique_ptr<Connection> peer;
    std::optional<bridge::Splice> splice;
    bool is_woken = true;

    bool advance(Instant now);
  };

  void wait_and_receive();
  bool handle_message(const LinkMessage& message, ConstBytes payload);
  void receive_packets();
  void add_entry(const LinkMessage& opening, DialResult peer);
  void advance_entries(Instant now);
  void tick();
  void send_packets();

  std::unique_ptr<io::Tun> device_;
  forwarding::TunBatch batch_{*device_};
  ByteVector buffer_ = ByteVector(io::kTunBufferBytes);
  DropCounters drops_;  // since the last tick
  TcpStack stack_;
  StackLink link_;
  std::list<Entry> entries_;
  std::set<BoundFlow> flows_;  // those that the daemon considers open
  std::uint64_t next_id_ = 1;
  std::optional<Instant> next_tick_;
};

void StackDriver::run() {
  link_.send({LinkMessage::Type::kStarted});
  restart_watchdog();
  while (!link_.has_failed()) {
    wait_and_receive();
    const Instant now = io::now();
    if (!next_tick_) next_tick_ = now + TcpStack::kTickInterval;
    if (now >= *next_tick_) {
      tick();
      next_tick_ = now + TcpStack::kTickInterval;
      if (!stack_.needs_ticks() && entries_.empty() && flows_.empty()) next_tick_.reset();
    }
    advance_entries(now);
    send_packets();
  }
  entries_.clear();
  send_packets();
}

void StackDriver::wait_and_receive() {
  pollfd sockets[] = {{link_.fd(), POLLIN, 0}, {device_->fd(), POLLIN, 0}};
  auto& [link, device] = sockets;
  if (link_.has_backlog()) link.events |= POLLOUT;
  if (stack_.has_packets()) device.events |= POLLOUT;
  static_assert(TcpStack::kTickInterval < 1s);
  timespec timeout{};
  if (next_tick_ && std::ranges::none_of(entries_, &Entry::is_woken))
    timeout.tv_nsec = static_cast<long>(std::max(*next_tick_ - io::now(), 0ns).count());
  ::ppoll(sockets, 2, next_tick_ ? &timeout : nullptr, nullptr);
  if (link.revents != 0) link_.handle_ready(std::bind_front(&StackDriver::handle_message, this));
  if (device.revents != 0) receive_packets();
}

bool StackDriver::handle_message(const LinkMessage& message, ConstBytes payload) {
  using enum LinkMessage::Type;
  Reader reader(payload);
  switch (message.type) {
    case kAddresses: {
      std::vector<Address> addresses;
      while (reader.remaining() > 0) addresses.push_back({reader.array<sizeof(Address)>()});
      stack_.set_addresses(addresses);
      return true;
    }
    case kPorts: {
      std::set<std::uint16_t> ports;
      while (reader.remaining() > 0) ports.insert(reader.u16be());
      stack_.set_listening_ports(ports);
      return true;
    }
    case kLimit:
      stack_.set_limit(static_cast<std::size_t>(message.value));
      link_.set_limit(static_cast<std::size_t>(message.value));
      return true;
    case kQuarantine: stack_.quarantine(message.address, Nanoseconds(message.value)); return true;
    case kDial: add_entry(message, stack_.dial(message.address, message.flow)); return true;
    case kAccept:
      flows_.insert({message.address, message.flow});
      current_peer = &stack_.peer_of(message.address, message.flow.remote.address);
      stack_.accept(payload);
      current_peer = nullptr;
      return true;
    case kFlowLost:
      flows_.insert({message.address, message.flow});
      stack_.reset_lost_flow(message.address, message.flow);
      return true;
    default: return false;
  }
}

void StackDriver::receive_packets() {
  for (int i = 0; i < kPacketsPerBatch; ++i) {
    const io::TunResult read = device_->read(buffer_);
    if (read.status != io::TunStatus::kOk) break;
    const auto packet = dataplane::TunPacket::parse(ConstBytes(buffer_).first(read.size));
    if (!packet) continue;
    current_peer = &stack_.peer_of(*packet);
    stack_.handle_packet(*packet);
    current_peer = nullptr;
  }
  while (auto accepted = stack_.poll_accepted()) {
    const LinkMessage message{LinkMessage::Type::kAccepted, accepted->flow, accepted->local,
                              next_id_};
    next_id_ += 2;
    link_.send(message);
    add_entry(message, std::move(accepted->connection));
  }
}

void StackDriver::add_entry(const LinkMessage& opening, DialResult peer) {
  flows_.insert({opening.address, opening.flow});
  auto daemon = link_.open(opening.id);
  if (!peer) return daemon->abort(peer.error());
  Entry& entry = entries_.emplace_back();
  entry.daemon = std::move(daemon);
  entry.peer = *std::move(peer);
  const Waker wake = [&entry] { entry.is_woken = true; };
  entry.daemon->set_waker(wake);
  entry.peer->set_waker(wake);
}

void StackDriver::advance_entries(Instant now) {
  entries_.remove_if([&](Entry& entry) { return entry.is_woken && !entry.advance(now); });
}

// Returns false when the connection has ended.
bool StackDriver::Entry::advance(Instant now) {
  is_woken = false;
  if (!splice) {
    if (peer->is_connecting()) return daemon->error() == 0;
    // A reset follows a successful handshake, so there may be data to deliver.
    if (peer->error() != 0 && peer->error() != ECONNRESET) {
      daemon->abort(peer->error());
      return false;
    }
    daemon->confirm();
    splice.emplace(std::move(daemon), std::move(peer));
  }
  const bool is_open = splice->advance(now);
  if (splice->next_timeout() == now) is_woken = true;  // later timeouts wait for a tick
  return is_open;
}

void StackDriver::tick() {
  restart_watchdog();
  stack_.tick();
  for (Entry& entry : entries_) entry.is_woken = true;
  for (std::size_t reason = 0; reason < DropCounters::kReasons; ++reason) {
    if (const std::uint64_t count = drops_.take(static_cast<Drop>(reason)))
      link_.send({.type = LinkMessage::Type::kDropped, .id = reason, .value = count});
  }
  send_packets();
  std::set<BoundFlow> open = stack_.open_flows();
  open.merge(stack_.flows_with_packets());  // the daemon would discard those of an ended flow
  std::erase_if(flows_, [&](const BoundFlow& flow) {
    if (open.contains(flow)) return false;
    link_.send({LinkMessage::Type::kFlowEnded, flow.flow, flow.local});
    return true;
  });
}

// Packets wait for buffer space instead of being dropped, because lwIP recovers slowly from loss.
void StackDriver::send_packets() {
  stack_.flush_acks();
  pollfd writable{device_->fd(), POLLOUT, 0};
  const timespec no_wait{};
  while (stack_.has_packets() && ::ppoll(&writable, 1, &no_wait, nullptr) == 1) {
    for (int i = 0; i < kPacketsPerBatch && stack_.has_packets(); ++i)
      batch_.add(*stack_.poll_packet());
    batch_.flush();
  }
}

[[noreturn]] void run_stack(TcpStack::Mode mode) {
  ::prctl(PR_SET_NAME, "ginnel-tcp");
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);  // executing a file with capabilities has cleared it
  ::closefrom(STDERR_FILENO + 1);
  io::Fd packets(::dup(STDOUT_FILENO));
  ::dup2(STDERR_FILENO, STDOUT_FILENO);  // where lwIP prints a failed assertion
  // Some supervisors signal every process, but this one still has connections to reset.
  std::signal(SIGTERM, SIG_IGN);
  for (const int signal : {SIGABRT, SIGBUS, SIGFPE, SIGILL, SIGPROF, SIGSEGV})
    std::signal(signal, report_crash);
  const auto entropy = io::entropy();
  if (!entropy) exit_with(entropy.error());
  StackDriver driver(std::move(packets), Rng(*entropy), mode);
  if (const auto entered = enter_sandbox(); !entered) exit_with(entered.error());
  driver.run();
  ::_exit(0);  // exit handlers, such as LeakSanitizer's, cannot run in the sandbox
}

}  // namespace

void run_stack_if_requested(int argc, char** argv) {
  if (argc != 2) return;
  if (argv[1] == kHostStackArgument) run_stack(TcpStack::Mode::kHost);
  if (argv[1] == kTransparentStackArgument) run_stack(TcpStack::Mode::kTransparent);
}

}  // namespace ginnel::tcp_switch
