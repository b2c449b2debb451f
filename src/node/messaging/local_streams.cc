#include "node/messaging/local_streams.h"

#include <algorithm>

namespace ginnel::node {
namespace {

// Smaller chunks are extended, so that their overhead cannot multiply the memory of a stream.
constexpr std::size_t kLocalChunkBytesMin = 1024;

Error local_reset_error() { return {Errc::kClosed, "the stream was reset"}; }
Error local_not_ready_error() { return {Errc::kWouldBlock, "the stream is not ready"}; }

}  // namespace

void LocalStreams::add(const StreamId& opener, const StreamId& acceptor,
                       const std::string& channel) {
  for (const auto& [id, other] : {std::pair(opener, acceptor), std::pair(acceptor, opener)}) {
    End& end = ends_[id];
    end.other = other;
    end.channel = channel;
    quota_.add(id.peer, channel);
  }
}

LocalStreams::End* LocalStreams::find(const StreamId& id) {
  const auto it = ends_.find(id);
  return it == ends_.end() ? nullptr : &it->second;
}

void LocalStreams::wake_reader(const StreamId& id, End& end) {
  if (std::exchange(end.notify_reader, false)) out_.emit(StreamReadable{id});
}

Result<std::size_t, Error> LocalStreams::write(const StreamId& id, ConstBytes data) {
  End* const end = find(id);
  if (!end) return Fail(local_reset_error());
  if (end->error) return Fail(*end->error);
  if (end->is_finished) return Fail(Error{Errc::kClosed, "the stream is closed for writing"});
  if (end->peer_read) return Fail(Error{Errc::kCancelled, "the peer has closed the stream"});
  if (data.empty()) return std::size_t{0};
  End& reader = ends_.at(end->other);  // releasing it would have set `peer_read`
  if (reader.unread_bytes == kWindowBytes) return Fail(local_not_ready_error());
  if (reader.unread.empty() || reader.unread.back().size() >= kLocalChunkBytesMin)
    reader.unread.emplace_back();
  ByteVector& chunk = reader.unread.back();
  const std::size_t size =
      std::min({data.size(), kWindowBytes - reader.unread_bytes, kStreamChunkBytes - chunk.size()});
  chunk.insert(chunk.end(), data.data(), data.data() + size);
  reader.unread_bytes += size;
  end->bytes_written += size;
  end->acknowledged += size;
  wake_reader(end->other, reader);
  return size;
}

Result<ByteVector, Error> LocalStreams::take(const StreamId& id) {
  End* const end = find(id);
  if (!end) return Fail(local_reset_error());
  if (end->unread.empty()) {
    if (end->has_fin) return ByteVector();
    if (end->error) return Fail(*end->error);
    if (end->is_stopped) return Fail(local_reset_error());
    end->notify_reader = true;
    return Fail(local_not_ready_error());
  }
  if (end->unread_bytes == kWindowBytes) out_.emit(StreamWritable{end->other});
  ByteVector chunk = std::move(end->unread.front());
  end->unread.pop_front();
  end->unread_bytes -= chunk.size();
  end->bytes_read += chunk.size();
  return chunk;
}

Result<void, Error> LocalStreams::finish(const StreamId& id) {
  End* const end = find(id);
  if (!end) return Fail(local_reset_error());
  if (end->error) return Fail(*end->error);
  if (std::exchange(end->is_finished, true) || end->peer_read) return {};
  ++end->acknowledged;
  End& reader = ends_.at(end->other);
  reader.has_fin = true;
  wake_reader(end->other, reader);
  return {};
}

void LocalStreams::stop_reading(const StreamId& id, std::uint64_t unread) {
  End* const end = find(id);
  if (!end || std::exchange(end->is_stopped, true)) return;
  if (end->unread_bytes > 0) end->has_fin = false;
  end->unread.clear();
  end->unread_bytes = 0;
  End* const writer = find(end->other);
  if (!writer || writer->peer_read) return;
  writer->peer_read = end->bytes_read - unread;
  out_.emit(StreamWritable{end->other});
}

void LocalStreams::reset(const StreamId& id, std::uint64_t unread,
                         const std::optional<Error>& reason) {
  End* const end = find(id);
  if (!end) return;
  stop_reading(id, unread);
  end->has_fin = false;
  if (end->error) return;
  fail(id, reason.value_or(local_reset_error()));
  fail(end->other, {Errc::kCancelled, "the peer reset the stream"});
}

// The data that the end has already received stays readable.
void LocalStreams::fail(const StreamId& id, const Error& reason) {
  End* const end = find(id);
  if (!end || end->error) return;
  const bool is_complete = end->has_fin && end->is_finished && end->peer_read == end->bytes_written;
  if (!is_complete) end->error = reason;
  end->peer_read = end->peer_read.value_or(0);
  out_.emit(StreamReadable{id});
  out_.emit(StreamWritable{id});
}

void LocalStreams::release(const StreamId& id, std::uint64_t unread) {
  const End* const end = find(id);
  if (!end) return;
  if (end->is_finished) {
    stop_reading(id, unread);
  } else {
    reset(id, unread, std::nullopt);
  }
  quota_.remove(id.peer, end->channel);
  ends_.erase(id);
}

void LocalStreams::reject(const StreamId& id, const Error& reason) {
  const auto end = ends_.extract(id);
  if (end.empty()) return;
  quota_.remove(id.peer, end.mapped().channel);
  fail(end.mapped().other, reason);
}

void LocalStreams::reset_if(
    const std::function<std::optional<Error>(const StreamId&, const std::string&)>& check) {
  for (const auto& [id, end] : ends_) {
    if (end.error) continue;
    if (const auto reason = check(id, end.channel)) reset(id, 0, reason);
  }
}

bool LocalStreams::is_terminated(const StreamId& id) const {
  const auto it = ends_.find(id);
  if (it == ends_.end()) return true;
  const End& end = it->second;
  return end.error || (end.has_fin && end.unread.empty() && end.is_finished);
}

}  // namespace ginnel::node
