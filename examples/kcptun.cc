// A kcptun-compatible endpoint built from the sans-I/O kcp-go session and a UDP socket.
//
// usage: kcptun connect ADDRESS PORT [aes|none [DATA+PARITY]]
//        kcptun echo PORT [aes|none [DATA+PARITY]]
//
// `connect` pipes stdin and stdout through a stream to a kcptun server. `echo` accepts one kcptun
// client and echoes its streams.
//
// The key is $KCPTUN_KEY or kcptun's default. Run the other end with --nocomp. DATA+PARITY must
// match its --datashard and --parityshard (default 10+3; 0+0 disables FEC).
#include "base/drain.h"
#include "proto/kcp/kcpgo/session.h"
#include "proto/kcp/kcpgo/smux.h"

#include <arpa/inet.h>
#include <poll.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <cstring>

using namespace ginnel;
using namespace ginnel::kcpgo;

namespace {

constexpr std::size_t kSendBufferMax = 1 << 18;  // stop reading input above this
constexpr std::size_t kChunkBytes = 8192;

Instant clock_now() {
  return {std::chrono::nanoseconds(std::chrono::steady_clock::now().time_since_epoch()).count()};
}

Rng system_rng() {
  Rng::Key key;
  if (getrandom(key.data(), key.size(), 0) != static_cast<ssize_t>(key.size())) std::abort();
  return Rng(key);
}

Config make_config(const char* crypt, const char* shape) {
  const char* secret = std::getenv("KCPTUN_KEY");
  Config config;
  config.kcp.send_window_segments = config.kcp.receive_window_segments = 1024;
  config.crypt = std::strcmp(crypt, "none") == 0 ? Crypt::kNone : Crypt::kAes;
  config.key = kcptun_key(secret != nullptr ? secret : "it's a secrect");
  if (std::sscanf(shape, "%zu+%zu", &config.shape.data, &config.shape.parity) != 2) std::abort();
  return config;
}

// A KCP session that carries smux frames over a connected UDP socket.
class Connection {
 public:
  Connection(int socket, const Config& config) : socket_(socket), session_(config, system_rng()) {}

  void write(const smux::Frame& frame) {
    const std::size_t before = send_buffer_.size();
    send_buffer_.resize(before + smux::kHeaderBytes + frame.payload.size());
    Writer writer(Bytes(send_buffer_).subspan(before));
    smux::write_frame(writer, frame);
  }
  bool has_capacity() const { return send_buffer_.size() < kSendBufferMax; }

  // Waits for the socket, a timer or the `input` descriptor (-1 for none). Returns true if `input`
  // is readable.
  bool wait(int input) {
    const Instant now = clock_now();
    if (now >= keepalive_) {
      keepalive_ = now + smux::kKeepalive;
      write({smux::Command::kNop, smux::StreamId(0)});
    }
    const Instant next = *earlier(flush(now), std::optional(keepalive_));
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(next - now).count();
    std::array<pollfd, 2> fds{{{socket_, POLLIN, 0}, {input, POLLIN, 0}}};
    poll(fds.data(), fds.size(), static_cast<int>(std::max<std::int64_t>(left, 0)));
    if (fds[0].revents != 0) receive();
    return fds[1].revents != 0;
  }

  // Calls `on_frame` for each received frame while the send buffer has capacity. Returns false on
  // an smux protocol error.
  template <class Handler>
  bool read(Handler&& on_frame) {
    std::array<std::byte, kChunkBytes> buffer;
    while (has_capacity()) {
      const auto size = session_.read(buffer);
      if (!size) return true;
      ConstBytes bytes = ConstBytes(buffer).first(*size);
      for (;;) {
        const auto frame = frames_.next(bytes);
        if (!frame) return false;
        if (!*frame) break;
        on_frame(**frame);
      }
    }
    return true;
  }

  // Returns true once all written data is acknowledged.
  bool is_done() const { return send_buffer_.empty() && session_.kcp().sender().bytes() == 0; }
  std::uint64_t restored() const { return session_.counters().recovered; }

 private:
  // Implements the DatagramSink concept for drain().
  struct Socket {
    int fd;
    std::array<std::byte, kDatagramBytesMax> buffer{};
    Bytes slot() { return buffer; }
    void commit(const Transmit& transmit) const {
      static_cast<void>(
          ::send(fd, buffer.data(), transmit.size, 0));  // treat errors as packet loss
    }
  };

  std::optional<Instant> flush(Instant now) {
    const std::size_t accepted = session_.send(send_buffer_).value();
    send_buffer_.erase(send_buffer_.begin(),
                       send_buffer_.begin() + static_cast<std::ptrdiff_t>(accepted));
    if (const auto due = session_.next_timeout(); due && *due <= now) session_.handle_timeout(now);
    Socket outbox{socket_};
    return drain(session_, now, outbox, [](Session::Event) {});
  }
  void receive() {
    std::array<std::byte, kDatagramBytesMax> buffer;
    ssize_t size = 0;
    while ((size = recv(socket_, buffer.data(), buffer.size(), MSG_DONTWAIT)) > 0) {
      const Bytes datagram = Bytes(buffer).first(static_cast<std::size_t>(size));
      static_cast<void>(session_.handle_datagram(clock_now(), datagram));  // drops are counted
    }
  }

  int socket_;
  Session session_;
  smux::FrameReader frames_;
  ByteVector send_buffer_;
  Instant keepalive_ = clock_now() + smux::kKeepalive;
};

int run_connect(int socket, Config config) {
  config.kcp.conv = kcp::Conv(system_rng().u32());
  Connection connection(socket, config);
  constexpr smux::StreamId kStream = smux::kFirstClientStream;
  connection.write({smux::Command::kSyn, kStream});
  bool open = true;
  // Do not send FIN at EOF: kcptun would close both directions.
  for (int input = STDIN_FILENO; open;) {
    std::array<std::byte, kChunkBytes> buffer;
    if (connection.wait(connection.has_capacity() ? input : -1)) {
      const ssize_t size = ::read(input, buffer.data(), buffer.size());
      if (size <= 0) input = -1;
      if (size > 0) {
        connection.write({smux::Command::kPush, kStream,
                          ConstBytes(buffer).first(static_cast<std::size_t>(size))});
      }
    }
    const bool valid = connection.read([&](const smux::Frame& frame) {
      if (frame.command == smux::Command::kFin) open = false;
      std::fwrite(frame.payload.data(), 1, frame.payload.size(), stdout);
    });
    if (!valid) return 1;
    std::fflush(stdout);
  }
  std::fprintf(stderr, "finished, %lu lost datagrams restored\n", connection.restored());
  return 0;
}

int run_echo(int socket, Config config) {
  // The first valid datagram determines the client's address and conversation ID.
  std::array<std::byte, kDatagramBytesMax> buffer;
  sockaddr_in client{};
  for (std::optional<kcp::Conv> conv; !conv;) {
    socklen_t length = sizeof client;
    const ssize_t size = recvfrom(socket, buffer.data(), buffer.size(), MSG_PEEK,
                                  reinterpret_cast<sockaddr*>(&client), &length);
    if (size < 0) return 1;
    conv = peek_conv(config, ConstBytes(buffer).first(static_cast<std::size_t>(size)));
    if (!conv) recv(socket, buffer.data(), buffer.size(), 0);
    config.kcp.conv = conv.value_or(kcp::Conv());
  }
  if (connect(socket, reinterpret_cast<sockaddr*>(&client), sizeof client) != 0) return 1;
  Connection connection(socket, config);
  for (;;) {
    connection.wait(-1);
    const bool valid = connection.read([&](const smux::Frame& frame) {
      if (frame.command == smux::Command::kPush) connection.write(frame);
      if (frame.command != smux::Command::kFin) return;
      connection.write({smux::Command::kFin, frame.stream});
      std::fprintf(stderr, "finished, %lu lost datagrams restored\n", connection.restored());
    });
    if (!valid) return 1;
  }
}

}  // namespace

int main(int argc, char** argv) {
  const bool is_client = argc > 3 && std::strcmp(argv[1], "connect") == 0;
  if (!is_client && (argc < 3 || std::strcmp(argv[1], "echo") != 0)) {
    std::fprintf(stderr,
                 "usage: kcptun connect ADDRESS PORT | echo PORT [aes|none [DATA+PARITY]]\n");
    return 2;
  }
  const int rest = is_client ? 4 : 3;
  Config config =
      make_config(argc > rest ? argv[rest] : "aes", argc > rest + 1 ? argv[rest + 1] : "10+3");

  const int socket = ::socket(AF_INET, SOCK_DGRAM, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<std::uint16_t>(std::atoi(argv[rest - 1])));
  if (is_client && inet_pton(AF_INET, argv[2], &address.sin_addr) != 1) return 2;
  const auto* to = reinterpret_cast<const sockaddr*>(&address);
  if ((is_client ? connect : bind)(socket, to, sizeof address) != 0) {
    std::perror("kcptun");
    return 1;
  }
  return is_client ? run_connect(socket, std::move(config)) : run_echo(socket, std::move(config));
}
