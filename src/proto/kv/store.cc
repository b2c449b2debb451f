#include "proto/kv/store.h"

#include <map>

#include "crypto/hash.h"
#include "proto/kv/fence_floors.h"
#include "proto/records/codec.h"

namespace ginnel::kv {
namespace {

constexpr char kHeadKey[] = "a";
constexpr char kTombstones[] = "f";
constexpr char kFloors[] = "g";
constexpr std::size_t kGroupBytes = 1;
constexpr std::size_t kRowHashBytes = 16;
constexpr std::size_t kDigestBytes = 8;
constexpr int kRacesMax = 16;
// A sweep examines three times as many tombstones as were added since the previous one.
constexpr std::uint64_t kDeletionsPerSweep = 16;
constexpr std::size_t kSweepRows = 48;

// The value of an `f` or `k` row.
struct Cell {
  std::uint64_t fence = 0;
  ByteVector value{};
  static auto fields(auto& x) { return std::tie(x.fence, x.value); }
};

template <class T>
std::optional<T> decode_row(const Entry& row) {
  return row.revision == 0 || row.deleted ? T() : records::decode<T>(row.value);
}

auto corrupt() { return Fail(failure(Status::kUnavailable, "a stored row is corrupt")); }

Response to_response(Result<Response, Response> outcome) {
  return outcome ? *std::move(outcome) : outcome.error();
}

std::string row_hash(ConstBytes bytes, std::size_t size) {
  return std::string(as_string_view(crypto::blake2s_256({bytes})).substr(0, size));
}

// Keys with the same text up to the first slash are in one group.
std::string group_of(const std::string& key) {
  return row_hash(bytes_of(key.substr(0, key.find('/') + 1)), kGroupBytes);
}

std::string completions_since(std::uint64_t sequence) {
  std::array<std::byte, 9> out;
  Writer(out).u8('r').u64be(sequence);
  return std::string(as_string_view(out));
}

std::string completion_key(const RequestId& id) {
  return completions_since(sequence_of(id.since)) + row_hash(records::encode(id), kRowHashBytes);
}

struct CompletionRecord {
  Status verdict{};
  std::string digest{};
  static auto fields(auto& x) { return std::tie(x.verdict, x.digest); }
};

std::string digest_of(const Write& x) {
  return row_hash(records::encode(x.key, x.value, x.expected, x.fence), kDigestBytes);
}

// Returns the part of `range` that sorts after `key`.
std::optional<Range> rest_of(Range range, const std::string& key) {
  range.begin = std::max(range.begin, key + '\0');
  return range.begin < range.end ? std::optional(range) : std::nullopt;
}

Range portable_rows() { return {kTombstones, kDataEnd}; }

// The rows that a write depends on, in the order of keys().
struct WriteRows {
  const Entry& data;
  const Entry& tombstone;
  const Entry& floor;
  const Entry& completion;

  static constexpr std::size_t kCount = 4;

  static std::vector<std::string> keys(const Write& write) {
    const std::string group = group_of(write.key);
    return {kDataBegin + write.key,
            kTombstones + group + row_hash(bytes_of(write.key), kRowHashBytes), kFloors + group,
            completion_key(write.id)};
  }
  // The highest token that may have written the key, or nullopt if a row is corrupt.
  std::optional<std::uint64_t> fence_of(const std::string& key) const {
    if (data.revision == 0 && tombstone.revision == 0) {
      const auto floors = decode_row<FenceFloors>(floor);
      return floors ? std::optional(floors->of(key)) : std::nullopt;
    }
    const auto cell = decode_row<Cell>(data.revision != 0 ? data : tombstone);
    return cell ? std::optional(cell->fence) : std::nullopt;
  }
};

Status judge(const Write& write, Revision current, std::uint64_t fence) {
  if (write.fence != 0 && write.fence < fence) return Status::kFenced;
  if (write.expected && *write.expected != current) return Status::kConflict;
  return write.value || current != 0 ? Status::kOk : Status::kNotFound;
}

void add_effect(const Write& write, const WriteRows& rows, std::uint64_t fence,
                Storage::Transaction& out) {
  if (write.value) {
    out.puts.push_back({rows.data.key, records::encode(Cell{fence, *write.value})});
    out.needs_quota |= out.puts.back().value.size() > rows.data.value.size();
    if (rows.tombstone.revision != 0) out.erasures.push_back(Range::of(rows.tombstone.key));
  } else {
    out.erasures.push_back(Range::of(rows.data.key));
    if (fence != 0)
      out.puts.push_back(
          {rows.tombstone.key, records::encode(fence, FenceFloors::prefix_for(write.key))});
  }
}

}  // namespace

// --- Batches

Store::Batch Store::execute(std::span<const Operation> operations) {
  journal_.clear();
  if (storage_.is_shared()) return {execute_group(operations), {}};
  const Response before = execute_unsynced(Probe());
  std::vector<Response> responses = execute_and_sync(operations);
  Response after = execute_unsynced(Probe());
  (void)storage_.sync();  // only ends the read
  const bool is_complete =
      before.ok() && std::ranges::count(responses, Status::kUnknown, &Response::status) == 0;
  if (is_complete) after.entries = std::move(journal_);
  return {std::move(responses),
          Feed{is_complete ? before.revision : after.revision, std::move(after)}};
}

std::vector<Response> Store::execute_and_sync(std::span<const Operation> operations) {
  const std::size_t journaled = journal_.size();
  std::vector<Response> out;
  for (const Operation& operation : operations) out.push_back(execute_unsynced(operation));
  const auto synced = storage_.sync();
  if (synced) return out;
  journal_.resize(journaled);
  // On a full disk, reads and deletions may still succeed on their own.
  const bool retries = operations.size() > 1 && synced.error().status != Status::kUnknown;
  for (std::size_t i = 0; i < out.size(); ++i)
    out[i] = retries ? execute_and_sync(operations.subspan(i, 1)).front() : synced.error();
  return out;
}

Response Store::execute_unsynced(const Operation& operation) {
  const auto run = [&] {
    return std::visit([this](const auto& x) { return attempt(x); }, operation);
  };
  Outcome outcome = run();
  int races = 0;
  while (!outcome && outcome.error().status == Status::kConflict) {
    outcome = ++races < kRacesMax
                  ? run()
                  : failure(Status::kUnavailable, "too many concurrent writes to the key");
  }
  Response out = to_response(std::move(outcome));
  // A transport can repeat a commit, which then loses the race against its own first copy.
  if (races > 0 && storage_.is_shared() && !is_verdict(out.status)) out.status = Status::kUnknown;
  return out;
}

// One key that another hub keeps writing must not fail the rest, so a group that loses a race is
// halved.
std::vector<Response> Store::execute_group(std::span<const Operation> operations) {
  if (operations.empty()) return {};
  if (operations.size() == 1) return {execute_unsynced(operations.front())};
  auto outcome = attempt_group(operations);
  if (outcome) return *std::move(outcome);
  if (outcome.error().status != Status::kConflict) return {operations.size(), outcome.error()};
  const std::size_t half = operations.size() / 2;
  std::vector<Response> out = execute_group(operations.first(half));
  std::ranges::move(execute_group(operations.subspan(half)), std::back_inserter(out));
  for (std::size_t i = 0; i < out.size(); ++i) {
    // As above, the race may have been against a copy of the same commit.
    if (std::holds_alternative<Write>(operations[i]) && !is_verdict(out[i].status))
      out[i].status = Status::kUnknown;
  }
  return out;
}

Status Store::follow(const std::function<void(Feed)>& sink) {
  Response state = execute_unsynced(Probe());
  if (state.ok()) {
    if (followed_ == 0 || followed_ > state.revision) followed_ = state.revision;
    const auto watched = storage_.watch(sequence_of(followed_), [&](Entries rows, auto sequence) {
      const Revision after = std::exchange(followed_, base_ + sequence);
      sink({after, to_response(present(std::move(rows), sequence))});
    });
    if (!watched) state = watched.error();
  }
  if (state.status == Status::kGap) {
    followed_ = 0;
  } else if (!state.ok()) {
    sink({0, state});
  }
  return state.status;
}

// --- Rows

Result<Store::Snapshot, Response> Store::read(Storage::Query query, Needs needs) {
  query.keys.emplace_back(kHeadKey);
  auto view = storage_.read(query);
  if (!view) return Fail(view.error());
  Entry head_row = std::move(view->found.back());
  view->found.pop_back();
  const auto head = decode_row<Head>(head_row);
  if (!head || view->sequence >= kSequenceLimit) return corrupt();
  if (needs >= Needs::kData && head->phase == Phase::kLoading)
    return Fail(failure(Status::kMissing));
  if (needs == Needs::kService && head->phase != Phase::kServing)
    return Fail(failure(Status::kStopped));
  return Snapshot{*std::move(view), *head, std::move(head_row)};
}

// The head is a condition of every commit, so that a paused hub cannot write after the store has
// stopped, or after the completion record that would have prevented it has expired.
Store::Outcome Store::commit(const Snapshot& seen, Storage::Transaction transaction) {
  transaction.require(seen.head_row);
  for (const Entry& row : seen.found) transaction.require(row);
  const auto sequence = storage_.commit(transaction);
  if (!sequence) return Fail(sequence.error());
  return Response{.revision = base_ + *sequence};
}

Store::Outcome Store::commit_head(const Snapshot& changed, Storage::Transaction transaction) {
  transaction.puts.push_back({kHeadKey, records::encode(changed.head)});
  return commit(changed, std::move(transaction));
}

// Turns data rows into the entries that applications see.
Store::Outcome Store::present(Entries rows, std::uint64_t sequence, bool has_more) const {
  for (Entry& row : rows) {
    auto cell = decode_row<Cell>(row);
    if (!cell || cell->value.size() > kValueBytesMax) return corrupt();
    row = {row.key.substr(1), std::move(cell->value), base_ + row.revision, row.deleted};
  }
  return Response{Status::kOk, base_ + sequence, std::move(rows), has_more};
}

// --- Reads

Store::Outcome Store::attempt(const Probe&) {
  const auto seen = read({});
  return seen ? present({}, seen->sequence) : Fail(seen.error());
}

Store::Outcome Store::attempt(const Get& get) {
  auto seen = read({{kDataBegin + get.key}});
  if (!seen) return Fail(seen.error());
  if (seen->found.front().revision == 0) seen->found.clear();
  return present(std::move(seen->found), seen->sequence);
}

Store::Outcome Store::attempt(const Scan& scan) {
  const std::string prefix = kDataBegin + scan.prefix;
  // UTF-8 has no byte 0xff.
  auto seen = read({.range = rest_of({prefix, prefix + '\xff'}, kDataBegin + scan.after),
                    .limit = scan.limit == 0 ? SIZE_MAX : scan.limit});
  return seen ? present(std::move(seen->page), seen->sequence, seen->has_more) : Fail(seen.error());
}

// --- Writes

Store::Outcome Store::attempt(const Write& write) {
  const Operation operation = write;
  auto responses = attempt_group({&operation, 1});
  if (!responses) return Fail(responses.error());
  return std::move(responses->front());
}

// Reads the rows of all operations at once, and commits all writes in one transaction.
Result<std::vector<Response>, Response> Store::attempt_group(
    std::span<const Operation> operations) {
  Storage::Query query;
  for (const Operation& operation : operations) {
    if (const auto* get = std::get_if<Get>(&operation)) query.keys.push_back(kDataBegin + get->key);
    if (const auto* write = std::get_if<Write>(&operation))
      std::ranges::move(WriteRows::keys(*write), std::back_inserter(query.keys));
  }
  auto seen = read(std::move(query));
  if (!seen) return Fail(seen.error());

  const Entries found = std::exchange(seen->found, {});
  auto next = found.begin();
  Storage::Transaction transaction;
  std::vector<Response> out;
  std::vector<std::size_t> undecided;
  for (const Operation& operation : operations) {
    if (const auto* write = std::get_if<Write>(&operation)) {
      const Decision decision = decide(*write, {next, WriteRows::kCount}, *seen, transaction);
      next += WriteRows::kCount;
      if (decision.needs_commit) undecided.push_back(out.size());
      out.push_back(decision.response);
      continue;
    }
    Entries rows;
    if (std::holds_alternative<Get>(operation)) rows.push_back(*next++);
    std::erase_if(rows, [](const Entry& row) { return row.revision == 0; });
    out.push_back(to_response(present(std::move(rows), seen->sequence)));
  }
  if (undecided.empty()) return out;

  const Outcome committed = commit(*seen, std::move(transaction));
  if (!committed && committed.error().status == Status::kConflict) return Fail(committed.error());
  for (const std::size_t i : undecided)
    out[i] = to_response(conclude(std::get<Write>(operations[i]), out[i].status, committed));
  if (committed) expire_completions(*std::move(seen));
  return out;
}

// Adds the write's conditions and effects to the transaction, if it has any.
Store::Decision Store::decide(const Write& write, std::span<const Entry> found,
                              const Snapshot& seen, Storage::Transaction& transaction) const {
  const WriteRows rows{found[0], found[1], found[2], found[3]};
  if (rows.completion.revision != 0) return {to_response(replay(write, rows.completion))};
  if (auto rejection = check_id(write, seen)) return {*std::move(rejection)};
  const auto fence = rows.fence_of(write.key);
  if (!fence) return {to_response(corrupt())};
  const Status verdict =
      judge(write, rows.data.revision == 0 ? 0 : base_ + rows.data.revision, *fence);
  const bool applies = verdict == Status::kOk;
  if (!applies && !write.has_duplicates) return {{verdict, base_ + seen.sequence}};

  for (const Entry& row : found) transaction.require(row);
  transaction.puts.push_back(
      {rows.completion.key, records::encode(CompletionRecord{verdict, digest_of(write)})});
  if (applies) add_effect(write, rows, std::max(write.fence, *fence), transaction);
  return {{verdict}, /*needs_commit=*/true};
}

Store::Outcome Store::conclude(const Write& write, Status verdict, const Outcome& committed) {
  if (!committed && committed.error().status == Status::kFull)
    return resolve_full(committed.error(), write);
  if (!committed) return committed;
  if (verdict == Status::kOk) {
    journal_.push_back(
        {write.key, write.value.value_or(ByteVector()), committed->revision, !write.value});
    if (!write.value && deletions_++ % kDeletionsPerSweep == 0) expire_tombstones();
  }
  return Response{verdict, committed->revision};
}

std::optional<Response> Store::check_id(const Write& write, const Snapshot& seen) const {
  const Revision since = write.id.since, current = base_ + seen.sequence;
  // A first copy must leave time for its retries.
  if (generation_of(since) != generation_of(current) || since < base_ + seen.head.horizon ||
      (!write.has_duplicates && since + retention_ / 2 < current))
    return Response{Status::kStaleId, current};
  if (since <= current) return std::nullopt;
  return failure(Status::kUnavailable,
                 "it is older than a revision that this node has seen; if it was rolled back, "
                 "start a new generation by moving the store");
}

Store::Outcome Store::replay(const Write& write, const Entry& row) const {
  const auto completion = decode_row<CompletionRecord>(row);
  if (!completion || !is_verdict(completion->verdict)) return corrupt();
  if (completion->digest != digest_of(write)) return failure(Status::kReusedId);
  return Response{completion->verdict, base_ + row.revision};
}

// etcd applies the write that exceeds its quota, and still reports an error.
Store::Outcome Store::resolve_full(const Response& full, const Write& write) {
  const auto seen = read({{completion_key(write.id)}}, Needs::kData);
  if (!seen) return failure(Status::kUnknown, full.detail);
  return seen->found.front().revision == 0 ? full : replay(write, seen->found.front());
}

// The floor is lowered too, or the old token would return once the key is deleted.
Store::Outcome Store::attempt(const ResetFence& reset) {
  const auto seen = read({WriteRows::keys({reset.key})});
  if (!seen) return Fail(seen.error());
  const WriteRows rows{seen->found[0], seen->found[1], seen->found[2], seen->found[3]};
  const Entry& own = rows.data.revision != 0 ? rows.data : rows.tombstone;
  auto cell = decode_row<Cell>(own);
  auto floors = decode_row<FenceFloors>(rows.floor);
  if (!cell || !floors) return corrupt();

  const Revision current = base_ + seen->sequence;
  const bool lowers_key = cell->fence > reset.fence;
  const bool lowers_floor = floors->of(reset.key) > reset.fence;
  if (!lowers_key && !lowers_floor) return Response{Status::kOk, current};
  const Revision changed = base_ + std::max(own.revision, rows.floor.revision);
  if (reset.since < changed || reset.since > current) return Response{Status::kConflict, current};

  Storage::Transaction transaction;
  cell->fence = reset.fence;
  floors->lower(reset.key, reset.fence);
  if (lowers_key) transaction.puts.push_back({own.key, records::encode(*cell)});
  if (lowers_floor) transaction.puts.push_back({rows.floor.key, records::encode(*floors)});
  const Outcome done = commit(*seen, std::move(transaction));
  if (done && lowers_key && rows.data.revision != 0)
    journal_.push_back({reset.key, cell->value, done->revision});
  return done;
}

// --- Expiry. After a failure, a later write tries again.

void Store::expire_completions(Snapshot seen) {
  if (seen.sequence <= seen.head.horizon + retention_ + retention_ / 100) return;
  seen.head.horizon = seen.sequence - retention_;
  seen.found.clear();
  (void)commit_head(seen,
                    {.erasures = {{completions_since(0), completions_since(seen.head.horizon)}}});
}

void Store::expire_tombstones() {
  const auto swept =
      read({.range = rest_of({kTombstones, kFloors}, sweep_after_), .limit = kSweepRows});
  if (!swept) return;
  sweep_after_ = swept->has_more ? swept->page.back().key : "";
  Storage::Transaction transaction;
  std::map<std::string, std::vector<Cell>> expired;  // by `g` row
  for (const Entry& row : swept->page) {
    const auto cell = decode_row<Cell>(row);
    if (!cell || row.revision + retention_ > swept->sequence) continue;
    expired[kFloors + row.key.substr(1, kGroupBytes)].push_back(*cell);
    transaction.require(row);
    transaction.erasures.push_back(Range::of(row.key));
  }
  if (expired.empty()) return;
  Storage::Query query;
  for (const auto& [key, cells] : expired) query.keys.push_back(key);
  const auto seen = read(std::move(query));
  if (!seen) return;
  for (const Entry& row : seen->found) {
    auto floors = decode_row<FenceFloors>(row);
    if (!floors) return;
    for (const Cell& cell : expired[row.key])
      floors->raise(std::string(as_string_view(cell.value)), cell.fence);
    transaction.puts.push_back({row.key, records::encode(*floors)});
  }
  (void)commit(*seen, std::move(transaction));
}

// --- Moving

Store::Outcome Store::attempt(const Inspect&) {
  const auto seen = read({.range = Range{kDataBegin, kDataEnd}, .limit = 1}, Needs::kData);
  return seen ? present({}, seen->sequence, !seen->page.empty()) : Fail(seen.error());
}

Store::Outcome Store::attempt(const Stop&) {
  auto seen = read({}, Needs::kData);
  if (!seen) return Fail(seen.error());
  if (std::exchange(seen->head.phase, Phase::kStopped) == Phase::kStopped) return Response();
  return commit_head(*seen);
}

Store::Outcome Store::attempt(const Dump& dump) {
  auto seen = read({.range = rest_of(portable_rows(), dump.after)}, Needs::kData);
  if (!seen) return Fail(seen.error());
  return Response{Status::kOk, base_ + seen->sequence, std::move(seen->page), seen->has_more};
}

Result<Entries, Response> Store::dump_all() {
  Entries out;
  for (bool has_more = true; has_more;) {
    Outcome page = attempt(Dump{out.empty() ? "" : out.back().key});
    if (!page) return Fail(page.error());
    std::ranges::move(page->entries, std::back_inserter(out));
    has_more = page->has_more;
  }
  return out;
}

Store::Outcome Store::attempt(const Load& load) {
  auto seen = read({}, Needs::kNothing);
  if (!seen) return Fail(seen.error());
  Head& head = seen->head;
  if (load.page < head.pages) return Response();
  if (load.page > head.pages || head.phase != Phase::kLoading) return failure(Status::kMissing);
  for (const Entry& row : load.rows) {
    if (!portable_rows().contains(row.key)) return corrupt();
  }
  ++head.pages;
  if (load.rows.empty()) head.phase = Phase::kServing;
  return commit_head(*seen, {.puts = load.rows});
}

}  // namespace ginnel::kv
