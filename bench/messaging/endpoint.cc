// One side of the messaging benchmark. run.py starts it and describes its protocol.
//
// usage: messaging_bench SYSTEM TARGET server INDEX | messaging_bench SYSTEM TARGET client SERVERS
#include <ginnel/ginnel.h>
#include <nats/nats.h>
#include <sys/socket.h>
#include <zmq.h>

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <deque>
#include <iostream>
#include <semaphore>
#include <thread>

namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;
using Seconds = std::chrono::duration<double>;

constexpr std::chrono::milliseconds kTimeout = 30s;
constexpr std::size_t kSmallBytes = 64;
// Durable sends that may wait for their commit at one time.
constexpr std::size_t kDurablePipeline = 2048;
constexpr std::uint16_t kBulkPort = 9;
constexpr std::size_t kBulkReadBytes = 64 << 10;

void require(bool ok, const char* operation) {
  if (!ok) throw std::runtime_error(std::string(operation) + " failed");
}

// A server answers every request with the number of messages that it has received.
class Counter {
 public:
  void add() { count_.fetch_add(1, std::memory_order_relaxed); }
  std::string reply() const {
    std::string out = std::to_string(count_.load());
    out.resize(kSmallBytes, ' ');
    return out;
  }

 private:
  std::atomic<std::uint64_t> count_ = 0;
};

// Resources are released by process exit.
class System {
 public:
  virtual ~System() = default;
  virtual void serve(std::size_t index) = 0;  // never returns
  virtual void connect(std::size_t servers) = 0;
  virtual void send(std::string_view data) = 0;  // to server 0
  virtual void publish(std::string_view data) = 0;
  virtual void send_durable(std::string_view) { require(false, "durable send"); }
  virtual void flush_durable() {}
  // These write `data` while `proceed` returns true, and wait until the server has read it all.
  using Proceed = std::function<bool()>;
  virtual void send_stream(std::string_view, const Proceed&) { require(false, "stream"); }
  virtual void send_socket(std::string_view, const Proceed&) { require(false, "socket"); }
  virtual std::string request(std::size_t server, std::string_view data) = 0;

 protected:
  Counter counter_;
};

class Ginnel final : public System {
 public:
  Ginnel(const std::string& mode, const std::string& dir)
      : mode_(mode),
        first_server_(mode + "-0"),
        outbox_path_(dir + "/outbox.db"),
        node_(open(mode, dir).value()) {}

  void serve(std::size_t) override {
    const auto messages =
        node_.on_message(mode_, [this](const ginnel::Message&) { counter_.add(); });
    const auto count = node_.on_request(
        "count", [this](const ginnel::Request& r) { r.reply(counter_.reply()).value(); });
    const auto streams = node_.on_stream("bulk", discard_stream);
    const auto listener = node_.listen(kBulkPort).value();
    const std::jthread sockets(discard_sockets, listener.socket.fd());
    std::cout << "ready" << std::endl;
    node_.run();
  }
  void connect(std::size_t servers) override {
    outbox_ = node_.open_outbox({.path = outbox_path_}).value();
    const auto deadline = Clock::now() + kTimeout;
    for (std::size_t i = 0; i < servers; ++i) {
      do {
        require(Clock::now() < deadline, "finding a direct path");
        request(i, "");
        std::this_thread::sleep_for(10ms);
      } while (!node_.diagnostics().path(name(i)).value().via.empty() ||
               node_.diagnostics().subscribers(mode_).value().size() < servers);
    }
  }
  void send(std::string_view data) override {
    node_.send(first_server_, mode_, data, {.timeout = kTimeout}).value();
  }
  void publish(std::string_view data) override {
    node_.publish(mode_, data, {.timeout = kTimeout}).value();
  }
  void send_durable(std::string_view data) override {
    commits_.push_back(outbox_->send(first_server_, mode_, data));
    if (commits_.size() == kDurablePipeline) wait_for_commit();
  }
  void flush_durable() override {
    while (!commits_.empty()) wait_for_commit();
    outbox_->flush(kTimeout).value();
  }
  void send_stream(std::string_view data, const Proceed& proceed) override {
    auto stream = node_.open_stream(first_server_, "bulk", kTimeout).get().value();
    const auto ready = std::make_shared<std::counting_semaphore<>>(0);
    stream.on_writable([ready] { ready->release(); });
    stream.on_readable([ready] { ready->release(); });
    const auto retry = [&](const auto& attempt) {
      for (;; ready->acquire()) {
        const auto size = attempt();
        if (size || size.error().code != ginnel::Errc::kWouldBlock) return size.value();
      }
    };
    while (proceed()) {
      for (auto rest = std::as_bytes(std::span(data)); !rest.empty();)
        rest = rest.subspan(retry([&] { return stream.write(rest); }));
    }
    stream.finish().value();
    std::array<std::byte, 1> end;
    retry([&] { return stream.read(end); });
  }
  void send_socket(std::string_view data, const Proceed& proceed) override {
    const auto socket = node_.dial(first_server_, kBulkPort, kTimeout).get().value();
    while (proceed())
      require(::send(socket.fd(), data.data(), data.size(), 0) == std::ssize(data), "send");
    ::shutdown(socket.fd(), SHUT_WR);
    char end = 0;
    require(::recv(socket.fd(), &end, 1, 0) == 0, "recv");
  }
  std::string request(std::size_t server, std::string_view data) override {
    return node_.request(name(server), "count", data, kTimeout).get().value().text();
  }

 private:
  static ginnel::Result<ginnel::Node, ginnel::Error> open(const std::string& mode,
                                                          const std::string& dir) {
    return (mode == "attached" ? ginnel::Node::attach({dir}) : ginnel::Node::open({.dir = dir}))
        .get();
  }
  static void discard_stream(ginnel::Stream stream) {
    stream.on_readable([stream, buffer = std::vector<std::byte>(kBulkReadBytes)]() mutable {
      for (auto size = stream.read(buffer); size; size = stream.read(buffer)) {
        if (*size == 0) return stream.finish().value();
      }
    });
  }
  static void discard_sockets(int listener) {
    for (std::vector<char> buffer(kBulkReadBytes);;) {
      const ginnel::Socket socket(::accept(listener, nullptr, nullptr));
      while (::recv(socket.fd(), buffer.data(), buffer.size(), 0) > 0) {
      }
    }
  }
  std::string name(std::size_t server) const { return mode_ + "-" + std::to_string(server); }
  void wait_for_commit() {
    commits_.front().get().value();
    commits_.pop_front();
  }

  std::string mode_;
  std::string first_server_;
  std::string outbox_path_;
  ginnel::Node node_;
  std::optional<ginnel::Outbox> outbox_;
  std::deque<ginnel::Future<ginnel::Result<std::string, ginnel::Error>>> commits_;
};

// Fan-out uses one PUSH socket per server, which, unlike PUB, never drops messages.
class ZeroMq final : public System {
 public:
  ZeroMq(std::string host, bool use_curve) : host_(std::move(host)), use_curve_(use_curve) {}

  void serve(std::size_t index) override {
    void* const pull = open(ZMQ_PULL, 2 * index);
    void* const rep = open(ZMQ_REP, 2 * index + 1);
    const std::jthread responder([&] {
      for (;;) {
        read(rep);
        write(rep, counter_.reply());
      }
    });
    std::cout << "ready" << std::endl;
    zmq_msg_t message;
    zmq_msg_init(&message);
    while (zmq_msg_recv(&message, pull, 0) >= 0) counter_.add();
  }
  void connect(std::size_t servers) override {
    for (std::size_t i = 0; i < servers; ++i) {
      push_.push_back(open(ZMQ_PUSH, 2 * i));
      req_.push_back(open(ZMQ_REQ, 2 * i + 1));
    }
  }
  void send(std::string_view data) override { write(push_[0], data); }
  void publish(std::string_view data) override {
    for (void* socket : push_) write(socket, data);
  }
  std::string request(std::size_t server, std::string_view data) override {
    write(req_[server], data);
    return read(req_[server]);
  }

 private:
  static constexpr std::size_t kFirstCurvePort = 5600;
  static constexpr std::size_t kFirstPlainPort = 5800;

  void* open(int type, std::size_t port_offset) {
    void* const socket = zmq_socket(context_, type);
    const bool is_server = type == ZMQ_PULL || type == ZMQ_REP;
    if (use_curve_) enable_curve(socket, is_server);
    const std::size_t port = (use_curve_ ? kFirstCurvePort : kFirstPlainPort) + port_offset;
    const std::string address = "tcp://" + host_ + ":" + std::to_string(port);
    if (is_server) {
      require(zmq_bind(socket, address.c_str()) == 0, "bind");
    } else {
      require(zmq_connect(socket, address.c_str()) == 0, "connect");
    }
    return socket;
  }
  static void enable_curve(void* socket, bool is_server) {
    const auto set = [&](int option, const auto& value) {
      require(zmq_setsockopt(socket, option, &value, sizeof value) == 0, "CURVE setup");
    };
    const char secret[] = "benchmarkbenchmarkbenchmarkbenchmark0000";
    char public_key[sizeof secret];
    require(zmq_curve_public(public_key, secret) == 0, "CURVE setup");
    set(ZMQ_CURVE_SECRETKEY, secret);
    if (is_server) {
      set(ZMQ_CURVE_SERVER, 1);
    } else {
      set(ZMQ_CURVE_PUBLICKEY, public_key);
      set(ZMQ_CURVE_SERVERKEY, public_key);
    }
  }
  static void write(void* socket, std::string_view data) {
    require(zmq_send(socket, data.data(), data.size(), 0) >= 0, "send");
  }
  static std::string read(void* socket) {
    std::string out(kSmallBytes, ' ');
    require(zmq_recv(socket, out.data(), out.size(), 0) >= 0, "receive");
    return out;
  }

  std::string host_;
  bool use_curve_;
  void* context_ = zmq_ctx_new();
  std::vector<void*> push_;
  std::vector<void*> req_;
};

// The client library favors either throughput or latency, so each gets its own connection.
class Nats final : public System {
 public:
  explicit Nats(const std::string& host)
      : buffered_(open(host, false)), immediate_(open(host, true)) {}

  void serve(std::size_t index) override {
    if (index == 0) subscribe(buffered_, "one");
    subscribe(buffered_, "all");
    subscribe(immediate_, "count." + std::to_string(index));
    std::cout << "ready" << std::endl;
    for (;;) std::this_thread::sleep_for(1h);
  }
  void connect(std::size_t) override {}
  void send(std::string_view data) override { write(buffered_, "one", data); }
  void publish(std::string_view data) override { write(buffered_, "all", data); }
  std::string request(std::size_t server, std::string_view data) override {
    const std::string subject = "count." + std::to_string(server);
    natsMsg* reply = nullptr;
    check(natsConnection_Request(&reply, immediate_, subject.c_str(), data.data(),
                                 static_cast<int>(data.size()), kTimeout.count()));
    std::string out(natsMsg_GetData(reply), kSmallBytes);
    natsMsg_Destroy(reply);
    return out;
  }

 private:
  static void check(natsStatus status) {
    if (status != NATS_OK) throw std::runtime_error(natsStatus_GetText(status));
  }
  static natsConnection* open(const std::string& host, bool send_asap) {
    natsOptions* options = nullptr;
    natsConnection* out = nullptr;
    check(natsOptions_Create(&options));
    check(natsOptions_SetURL(options, ("nats://" + host).c_str()));
    check(natsOptions_SetSendAsap(options, send_asap));
    check(natsOptions_SetRetryOnFailedConnect(options, true, nullptr, nullptr));
    check(natsConnection_Connect(&out, options));
    return out;
  }
  static void write(natsConnection* connection, const char* subject, std::string_view data) {
    check(natsConnection_Publish(connection, subject, data.data(), static_cast<int>(data.size())));
  }
  static void handle(natsConnection* connection, natsSubscription*, natsMsg* message,
                     void* counter) {
    if (const char* inbox = natsMsg_GetReply(message)) {
      write(connection, inbox, static_cast<Counter*>(counter)->reply());
    } else {
      static_cast<Counter*>(counter)->add();
    }
    natsMsg_Destroy(message);
  }
  void subscribe(natsConnection* connection, const std::string& subject) {
    natsSubscription* subscription = nullptr;
    check(natsConnection_Subscribe(&subscription, connection, subject.c_str(), handle, &counter_));
    check(natsSubscription_SetPendingLimits(subscription, -1, -1));
    check(natsConnection_Flush(connection));
  }

  natsConnection* buffered_;
  natsConnection* immediate_;
};

class Client {
 public:
  Client(System& system, std::size_t servers) : system_(system), sent_(servers) {
    system.connect(servers);
    wait_for_delivery();
  }

  double run(const std::string& command, const std::string& data, double limit) {
    if (command == "request") return median_rtt(data, Seconds(limit)).count();
    if (command == "stream") return bulk_rate(&System::send_stream, data, Seconds(limit));
    if (command == "socket") return bulk_rate(&System::send_socket, data, Seconds(limit));
    const bool to_all = command == "publish";
    const bool is_durable = command == "durable";
    const auto send = is_durable ? &System::send_durable
                      : to_all   ? &System::publish
                                 : &System::send;
    const auto start = Clock::now();
    std::uint64_t count = 0;
    while (Seconds(Clock::now() - start).count() < limit) {
      for (int i = 0; i < 100; ++i, ++count) (system_.*send)(data);
    }
    if (is_durable) system_.flush_durable();
    const std::size_t receivers = to_all ? sent_.size() : 1;
    for (std::size_t i = 0; i < receivers; ++i) sent_[i] += count;
    wait_for_delivery();
    return static_cast<double>(count * receivers) / Seconds(Clock::now() - start).count();
  }

 private:
  double bulk_rate(decltype(&System::send_stream) send, const std::string& data, Seconds duration) {
    const auto start = Clock::now();
    double count = 0;
    (system_.*send)(data, [&] {
      if (Clock::now() - start >= duration) return false;
      ++count;
      return true;
    });
    return count / Seconds(Clock::now() - start).count();
  }
  void wait_for_delivery() {
    for (std::size_t i = 0; i < sent_.size(); ++i) {
      while (std::stoull(system_.request(i, "?")) != sent_[i]) std::this_thread::sleep_for(1ms);
    }
  }
  Seconds median_rtt(const std::string& data, Seconds duration) {
    std::vector<Seconds> samples;
    const auto start = Clock::now();
    for (auto before = start; before - start < duration; before = Clock::now()) {
      system_.request(0, data);
      samples.emplace_back(Clock::now() - before);
    }
    std::ranges::sort(samples);
    return samples.at(samples.size() / 2);
  }

  System& system_;
  std::vector<std::uint64_t> sent_;  // by server
};

std::unique_ptr<System> make_system(const std::string& name, const std::string& target) {
  if (name == "zeromq") return std::make_unique<ZeroMq>(target, /*use_curve=*/true);
  if (name == "zeromq-plain") return std::make_unique<ZeroMq>(target, /*use_curve=*/false);
  if (name == "nats") return std::make_unique<Nats>(target);
  return std::make_unique<Ginnel>(name, target);
}

}  // namespace

int main(int argc, char** argv) {
  require(argc == 5, "parsing the arguments");
  const auto system = make_system(argv[1], argv[2]);
  const std::size_t number = std::stoul(argv[4]);
  if (std::string_view(argv[3]) == "server") system->serve(number);
  Client client(*system, number);
  std::cout << "ready" << std::endl;
  std::string command;
  std::size_t bytes = 0;
  for (double limit = 0; std::cin >> command >> bytes >> limit;)
    std::cout << client.run(command, std::string(bytes, 'x'), limit) << std::endl;
}
