// Measures KCP's CPU cost per segment, for both ends combined, over a simulated link. The cost must
// not grow with the window size.
//
// 64-byte messages measure protocol overhead. With 1024-byte messages, large windows exceed the CPU
// cache and the result is memory-bound.
//
//   build/bench/bench/kcp_core_bench
#include <chrono>
#include <cstdio>
#include <optional>
#include <utility>
#include <vector>

#include "kcp_link.h"
#include "proto/kcp/copy.h"
#include "proto/kcp/kcp.h"

namespace {

using namespace ginnel;
using namespace ginnel::bench;

class KcpEndpoint {
 public:
  explicit KcpEndpoint(const Load& load) : kcp_(config(load)), message_(load.bytes) {}

  void input(std::int64_t now_ms, ConstBytes bytes) {
    static_cast<void>(kcp_.handle_segments(at(now_ms), bytes));
    busy_ = true;
  }
  // Fills the send buffer and returns the number of messages read. Like a real driver, does not
  // poll an idle KCP.
  std::size_t run_application(bool is_sender) {
    while (is_sender && writable_) {
      writable_ = kcp_.send(message_).has_value();
      busy_ = true;
    }
    std::size_t count = 0;
    while (busy_ && kcp_.read(message_)) ++count;
    return count;
  }
  void tick(std::int64_t now_ms, Link& out) {
    const bool due = next_ && *next_ <= at(now_ms);
    if (due) kcp_.handle_timeout(at(now_ms));
    if (!due && !std::exchange(busy_, false)) return;
    while (const auto transmit = kcp_.poll_transmit(at(now_ms), slot_)) {
      out.put(now_ms, ConstBytes(slot_).first(transmit->size));
    }
    while (const auto event = kcp_.poll_event()) {
      if (event == kcp::Kcp::Event::kWritable) writable_ = true;
    }
    next_ = kcp_.next_timeout();
  }

 private:
  static Instant at(std::int64_t ms) { return {ms * 1'000'000}; }
  static kcp::Config config(const Load& load) {
    kcp::Config config{.conv = kcp::Conv(1), .framing = kcp::Framing::kMessage, .mtu_bytes = kMtu};
    config.send_window_segments = config.receive_window_segments = load.window;
    config.send_bytes_max = 2 * load.window * load.bytes;
    config.receive_bytes_max = 2 * load.window * kMtu;  // free segments count as full-size
    config.interval = 10ms;
    return config;
  }

  kcp::Kcp kcp_;
  ByteVector message_;
  std::array<std::byte, kMtu> slot_{};
  std::optional<Instant> next_ = kcp_.next_timeout();
  bool writable_ = true;
  bool busy_ = true;
};

// A lossless baseline that isolates memory cost. It performs only the copies that any KCP must
// (send window, datagram, receive window, reader), with the same buffering.
class CopyBaseline {
 public:
  explicit CopyBaseline(const Load& load)
      : load_(load), message_(load.bytes), ring_(2 * load.window * load.bytes) {}

  void input(std::int64_t, ConstBytes bytes) {
    for (; !bytes.empty(); bytes = bytes.subspan(load_.bytes)) {
      write(bytes.first(load_.bytes));
    }
  }
  std::size_t run_application(bool is_sender) {
    is_sender_ = is_sender;
    while (is_sender && written_ - read_ < 2 * load_.window) write(message_);
    if (is_sender || written_ - read_ < load_.window) return 0;
    for (std::size_t i = 0; i < load_.window; ++i) read(message_);
    return load_.window;
  }
  void tick(std::int64_t now_ms, Link& out) {
    if (!is_sender_ || now_ms % (2 * kDelayMs) != 0) return;
    for (std::size_t left = load_.window; left > 0;) {
      std::size_t size = 0;
      for (; left > 0 && size + load_.bytes <= kMtu; --left, size += load_.bytes) {
        read(Bytes(slot_).subspan(size));
      }
      out.put(now_ms, ConstBytes(slot_).first(size));
    }
  }

 private:
  void write(ConstBytes bytes) {
    kcp::copy_into_window(bytes, ring_slot(written_), ring_slot(written_ + kcp::kPrefetchDistance),
                          (written_ - read_) * load_.bytes);
    ++written_;
  }
  void read(Bytes out) {
    kcp::copy_and_prefetch(ring_slot(read_), out, ring_slot(read_ + kcp::kPrefetchDistance));
    ++read_;
  }
  Bytes ring_slot(std::size_t number) {  // windows are powers of two
    return Bytes(ring_).subspan((number & (2 * load_.window - 1)) * load_.bytes, load_.bytes);
  }

  Load load_;
  ByteVector message_;
  ByteVector ring_;
  std::array<std::byte, kMtu> slot_{};
  std::size_t written_ = 0;
  std::size_t read_ = 0;
  bool is_sender_ = false;
};

double cpu_seconds() {
  timespec now{};
  clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &now);
  return static_cast<double>(now.tv_sec) + static_cast<double>(now.tv_nsec) * 1e-9;
}

struct Cost {
  double ns_per_segment = 0;
  double megabits = 0;  // in virtual time
};

template <class End>
Cost measure(const Load& load, std::size_t segments) {
  End a(load);
  End b(load);
  Link to_b(load.loss, 1);
  Link to_a(load.loss, 2);
  std::size_t done = 0;
  std::int64_t now = 0;
  std::int64_t start_ms = 0;
  double start = 0;
  for (const std::size_t warmup = segments / 10; done < segments + warmup; ++now) {
    if (start == 0 && done >= warmup) {
      start = cpu_seconds();
      start_ms = now;
    }
    to_b.deliver(now, [&](ConstBytes bytes) { b.input(now, bytes); });
    to_a.deliver(now, [&](ConstBytes bytes) { a.input(now, bytes); });
    a.run_application(true);
    done += b.run_application(false);
    a.tick(now, to_b);
    b.tick(now, to_a);
  }
  const auto count = static_cast<double>(segments);
  return {(cpu_seconds() - start) * 1e9 / count,
          count * static_cast<double>(load.bytes) * 8 / 1e3 / static_cast<double>(now - start_ms)};
}

double median(std::vector<double> values) {
  std::ranges::sort(values);
  return values[values.size() / 2];
}

// Interleaves KCP and the baseline to cancel out noise on a shared machine.
void print_row(const Load& load) {
  constexpr int kRounds = 9;
  constexpr std::size_t kSegments = 400'000;
  std::vector<double> kcp_costs, copies;
  double megabits = 0;
  for (int round = 0; round < kRounds; ++round) {
    copies.push_back(measure<CopyBaseline>({load.window, 0, load.bytes}, kSegments).ns_per_segment);
    const Cost cost = measure<KcpEndpoint>(load, kSegments);
    kcp_costs.push_back(cost.ns_per_segment);
    megabits = cost.megabits;
  }
  std::printf("%5zu %7u %4.0f %% %12.0f %18.0f %22.1f\n", load.bytes, load.window, load.loss * 100,
              median(kcp_costs), median(copies), megabits);
}

}  // namespace

int main() {
  std::puts("bytes  window   loss   ns/segment      copy baseline   Mb/s in virtual time");
  for (const std::size_t bytes : {64u, 1024u}) {
    for (const double loss : {0.0, 0.05}) {
      for (const std::uint32_t window : {128u, 1024u, 8192u}) print_row({window, loss, bytes});
    }
  }
}
