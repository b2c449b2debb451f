#include "sim/stream_traffic.h"

#include <algorithm>

namespace ginnel::sim {
namespace {

constexpr Nanoseconds kOpenDeadline = 5s;
// A program that needs a stream opens it again after this time.
constexpr Nanoseconds kOpenAgain = 100ms;
constexpr std::size_t kPieceBytes = 4096;  // of one write or read

// The byte at this position of the stream with this number.
std::byte said_at(std::uint64_t call, std::uint64_t place) {
  return static_cast<std::byte>((call * 0x9e3779b97f4a7c15U + place * 0xd1342543de82ef95U) >> 56U);
}
std::byte answer_to(std::byte said) { return said ^ std::byte{0x5a}; }

}  // namespace

std::string StreamTraffic::text(const Pair& pair) const {
  return world_.machine(pair.first).name() + " > " + world_.machine(pair.second).name() + " at " +
         std::to_string(world_.now().ns / 1'000'000) + " ms";
}

// ---- the side that opens ----

void StreamTraffic::say(MachineId from, MachineId to, std::size_t bytes, bool last) {
  node::Node* node = network_->node(from);
  if (!node) return;
  const Pair pair{from, to};
  const auto [it, is_new] = speakers_.try_emplace(pair);
  Speaker& speaker = it->second;
  if (speaker.ending) return;
  speaker.said += bytes;
  speaker.ending = last;
  if (is_new) {
    speaker.call = ++last_call_;
    node->streams().open(world_.now(), speaker.call, network_->host(to).id().text(), kChannel,
                         kOpenDeadline);
  }
  write(pair, speaker);
  world_.poke(from);
}

void StreamTraffic::opened(MachineId at, const node::StreamOpened& what) {
  const auto it = std::ranges::find_if(speakers_, [&](const auto& entry) {
    return entry.first.first == at && entry.second.call == what.call;
  });
  if (it == speakers_.end() || it->second.stream) {
    return violated("a stream that was opened twice, or by nobody: " + world_.machine(at).name());
  }
  const Pair pair = it->first;
  if (!what.stream) return forget(pair);
  ++counts_.opened;
  it->second.stream = *what.stream;
  it->second.last_heard = world_.now();
  write(pair, it->second);
}

// An event tells if there is no room, or an error.
void StreamTraffic::write(const Pair& pair, Speaker& speaker) {
  node::Node* node = network_->node(pair.first);
  if (!speaker.stream) return;
  std::array<std::byte, kPieceBytes> bytes;
  while (speaker.written < speaker.said) {
    const std::size_t size = std::min<std::uint64_t>(bytes.size(), speaker.said - speaker.written);
    for (std::size_t i = 0; i < size; ++i) bytes[i] = said_at(speaker.call, speaker.written + i);
    const auto taken = node->streams().write(*speaker.stream, ConstBytes(bytes).first(size));
    if (!taken) return;
    speaker.written += *taken;
  }
  if (speaker.ending) (void)node->streams().finish(*speaker.stream);
}

void StreamTraffic::listen(const Pair& pair, Speaker& speaker) {
  node::Node* node = network_->node(pair.first);
  std::array<std::byte, kPieceBytes> room;
  for (;;) {
    const auto got = node->streams().read(*speaker.stream, room);
    if (got && *got > 0) {
      compare(pair, speaker, ConstBytes(room).first(*got));
      continue;
    }
    if (!got && got.error().code == Errc::kWouldBlock) return;
    const node::StreamId other{network_->host(pair.first).id(), false, speaker.stream->number};
    if (!got) note_break(pair, answerers_.contains({pair.second, other}), speaker.last_heard);
    if (got && speaker.heard != speaker.said) violated("a stream that ended early: " + text(pair));
    ++(got ? counts_.ended : counts_.broken);
    if (got) unanswered_.erase(pair);
    node->streams().release(*speaker.stream);
    return forget(pair);
  }
}

void StreamTraffic::compare(const Pair& pair, Speaker& speaker, ConstBytes bytes) {
  bool same = speaker.heard + bytes.size() <= speaker.written;
  for (const std::byte b : bytes) same &= b == answer_to(said_at(speaker.call, speaker.heard++));
  if (!same) violated("a stream whose bytes are not those that were said: " + text(pair));
  counts_.bytes += bytes.size();
  speaker.last_heard = world_.now();
  if (speaker.heard == speaker.said) unanswered_.erase(pair);
}

// The stream is gone; a program that needs one opens it again.
void StreamTraffic::forget(const Pair& pair) {
  speakers_.erase(pair);
  if (!unanswered_.contains(pair) || world_.now() + kOpenAgain >= ask_until_) return;
  world_.call_at(world_.now() + kOpenAgain, [this, pair](World&) {
    if (unanswered_.contains(pair)) say(pair.first, pair.second, 1);
  });
}

// ---- the side that answers ----

void StreamTraffic::answer(const AnswererKey& key) {
  const auto it = answerers_.find(key);
  if (it == answerers_.end()) return;
  const auto& [at, stream] = key;
  node::Node* node = network_->node(at);
  std::array<std::byte, kPieceBytes> room;
  while (pass_on(*node, stream, it->second)) {
    const auto got = node->streams().read(stream, room);
    if (got && *got > 0) {
      for (const std::byte b : ConstBytes(room).first(*got)) {
        it->second.owed.push_back(answer_to(b));
      }
      it->second.last_heard = world_.now();
      continue;
    }
    if (!got && got.error().code == Errc::kWouldBlock) return;
    if (got) (void)node->streams().finish(stream);
    if (!got) note_answerer_break(key, it->second);
    node->streams().release(stream);
    answerers_.erase(it);
    return;
  }
}

// True: nothing is left to send, or it can never be sent.
bool StreamTraffic::pass_on(node::Node& node, const node::StreamId& stream, Answerer& answerer) {
  while (!answerer.owed.empty()) {
    const auto taken = node.streams().write(stream, answerer.owed);
    if (!taken) return taken.error().code != Errc::kWouldBlock;
    answerer.owed.erase(answerer.owed.begin(),
                        answerer.owed.begin() + static_cast<std::ptrdiff_t>(*taken));
  }
  return true;
}

void StreamTraffic::note_answerer_break(const AnswererKey& key, const Answerer& answerer) {
  const auto& [at, stream] = key;
  const Pair pair{network_->machine_of(stream.peer), at};
  const auto speaker = speakers_.find(pair);
  const node::StreamId other{network_->host(at).id(), true, stream.number};
  note_break(pair, speaker != speakers_.end() && speaker->second.stream == other,
             answerer.last_heard);
}

// The end that gives up first must have a reason.
void StreamTraffic::note_break(const Pair& pair, bool other_end_holds, Instant last_heard) {
  if (!other_end_holds || world_.now() - last_heard >= node::Config().retain) return;
  violated("a stream that broke between two that heard each other: " + text(pair));
}

// ---- both ----

void StreamTraffic::handle(MachineId at, const node::Event& event) {
  if (const auto* opening = std::get_if<node::StreamOpened>(&event)) return opened(at, *opening);
  if (const auto* offered = std::get_if<node::StreamOffered>(&event)) {
    if (!network_->node(at)->streams().accept(offered->id)) return;
    answerers_[{at, offered->id}].last_heard = world_.now();
    return answer({at, offered->id});
  }
  const auto* readable = std::get_if<node::StreamReadable>(&event);
  const node::StreamId id = readable ? readable->id : std::get<node::StreamWritable>(event).id;
  if (!id.ours) return answer({at, id});
  const Pair pair{at, network_->machine_of(id.peer)};
  const auto it = speakers_.find(pair);
  if (it == speakers_.end() || it->second.stream != id) return;
  write(pair, it->second);
  listen(pair, it->second);
}

void StreamTraffic::ask(const std::vector<Pair>& pairs, Nanoseconds deadline) {
  ask_until_ = world_.now() + deadline;
  unanswered_ = {pairs.begin(), pairs.end()};
  for (const auto& [from, to] : pairs) say(from, to, 1);
}

std::vector<std::string> StreamTraffic::unanswered() const {
  std::vector<std::string> out;
  for (const Pair& pair : unanswered_) {
    const auto it = speakers_.find(pair);
    if (it == speakers_.end() || !it->second.stream) {
      out.push_back("no stream opened: " + text(pair));
      continue;
    }
    const Speaker& speaker = it->second;
    out.push_back("of a stream's " + std::to_string(speaker.said) + " bytes, " +
                  std::to_string(speaker.written) + " of them written, " +
                  std::to_string(speaker.heard) + " came back: " + text(pair));
  }
  return out;
}

void StreamTraffic::end_all() {
  std::vector<Pair> all;
  for (const auto& [pair, speaker] : speakers_) all.push_back(pair);
  for (const auto& [from, to] : all) say(from, to, 1, true);
}

void StreamTraffic::on_crash(const World&, MachineId machine) {
  std::erase_if(speakers_, [&](const auto& entry) { return entry.first.first == machine; });
  std::erase_if(answerers_, [&](const auto& entry) { return entry.first.first == machine; });
}

void StreamTraffic::finish(const World&) {
  for (const auto& [pair, speaker] : speakers_) violated("a stream did not end: " + text(pair));
  for (const auto& [key, answerer] : answerers_) {
    violated("a stream's other end is not told that it is over: " +
             text({network_->machine_of(key.second.peer), key.first}));
  }
}

}  // namespace ginnel::sim
