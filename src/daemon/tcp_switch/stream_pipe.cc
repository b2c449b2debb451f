#include "daemon/tcp_switch/stream_pipe.h"

#include <cstring>

namespace ginnel::tcp_switch {
namespace {

// Smaller chunks are extended, so that their overhead cannot multiply the memory of a queue.
constexpr std::size_t kChunkBytesMin = 1024;

class StreamConnection final : public Connection {
 public:
  using State = StreamPipe::State;

  explicit StreamConnection(std::shared_ptr<StreamPipe> pipe) : pipe_(std::move(pipe)) {
    pipe_->tcp_switch.waker = [this] { wake(); };
  }
  ~StreamConnection() override {
    pipe_->tcp_switch.waker = nullptr;
    pipe_->with_state([](State& state) { state.is_abandoned = true; });
    pipe_->wake(pipe_->control);
  }

  IoResult read(Bytes out) override {
    return pipe_->with_state([&](State& state) -> IoResult {
      if (state.from_peer.is_full()) pipe_->wake(pipe_->control);
      return state.from_peer.read(out);
    });
  }

  IoResult write(ConstBytes bytes) override {
    const IoResult result = pipe_->with_state([&](State& state) -> IoResult {
      if (state.error != 0) return {Status::kFailed};
      if (state.to_peer.is_full()) return {Status::kWouldBlock};
      state.to_peer.push(bytes);
      return {Status::kOk, bytes.size()};
    });
    if (result.size > 0) pipe_->wake(pipe_->control);
    return result;
  }

  void shutdown_write() override {
    pipe_->with_state([](State& state) { state.to_peer.end = Status::kEof; });
    pipe_->wake(pipe_->control);
  }

  bool is_connecting() const override {
    return pipe_->with_state([](State& state) { return state.is_connecting; });
  }
  bool accepts_early_data() const override { return true; }
  int error() const override {
    return pipe_->with_state([](State& state) { return state.error; });
  }
  std::size_t unacknowledged() const override {
    return pipe_->with_state([](State& state) { return state.in_flight + state.to_peer.size(); });
  }

 private:
  const std::shared_ptr<StreamPipe> pipe_;
};

}  // namespace

void StreamPipe::Queue::push(ConstBytes data) {
  if (data.empty()) return;
  if (chunks_.empty() || chunks_.back().size() >= kChunkBytesMin) chunks_.emplace_back();
  chunks_.back().insert(chunks_.back().end(), data.data(), data.data() + data.size());
  bytes_ += data.size();
}

ByteVector StreamPipe::Queue::copy_from(std::size_t offset) const {
  ByteVector out;
  std::size_t skip = offset_ + offset;
  for (const ByteVector& chunk : chunks_) {
    const ConstBytes rest = ConstBytes(chunk).subspan(std::min(skip, chunk.size()));
    skip -= chunk.size() - rest.size();
    out.insert(out.end(), rest.begin(), rest.end());
  }
  return out;
}

void StreamPipe::Queue::pop(std::size_t bytes) {
  bytes_ -= bytes;
  offset_ += bytes;
  for (; !chunks_.empty() && offset_ >= chunks_.front().size(); chunks_.pop_front())
    offset_ -= chunks_.front().size();
}

Connection::IoResult StreamPipe::Queue::read(Bytes out) {
  if (is_empty()) return {end};
  const std::size_t bytes = std::min(out.size(), front().size());
  std::memcpy(out.data(), front().data(), bytes);
  pop(bytes);
  return {Connection::Status::kOk, bytes};
}

std::unique_ptr<Connection> StreamPipe::make_connection() {
  return std::make_unique<StreamConnection>(shared_from_this());
}

void StreamPipe::fail(int error) {
  with_state([&](State& state) { state.finish_connecting(error); });
  wake(tcp_switch);
}

// Each end has at most one task in its loop's queue.
void StreamPipe::wake(End& end) {
  if (end.is_woken.exchange(true)) return;
  end.loop.post_unbounded([keep_alive = shared_from_this(), &end] {
    end.is_woken = false;
    if (const Waker waker = end.waker) waker();  // a copy, because it may clear itself
  });
}

}  // namespace ginnel::tcp_switch
