#include "daemon/etcd/storage.h"

#include "daemon/etcd/fields.h"

namespace ginnel::etcd {
namespace {

using kv::Status;

// A watch on a member that is cut off stays silent, so each one ends after this time.
constexpr Nanoseconds kWatchDuration = 4s;

kv::Response unexpected(Status status, std::string_view body) {
  return kv::failure(status, "unexpected response from etcd: " + parse_error_text(body));
}

}  // namespace

Result<std::string, Error> Storage::call(const json& transaction) {
  return transport_ ? (*transport_)->call({"/v3/kv/txn", dump(transaction)})
                    : Fail(transport_.error());
}

json Storage::to_json(const kv::Range& range) const {
  return {{"key", encoded(prefix_ + range.begin)}, {"range_end", encoded(prefix_ + range.end)}};
}

std::optional<kv::Entry> Storage::parse_row(const json& key_value) const {
  const auto key = crypto::from_base64(string_at(key_value, "key"));
  const std::uint64_t revision = integer_at(key_value, "mod_revision");
  if (!key || !as_string_view(*key).starts_with(prefix_) || revision == 0) return std::nullopt;
  return kv::Entry{std::string(as_string_view(*key).substr(prefix_.size())),
                   to_vector(bytes_of(value_of(key_value))), revision};
}

// --- Reads

json Storage::to_json(const Query& query) const {
  json operations = json::array();
  const auto add = [&](json request) {
    if (reads_ == Reads::kSnapshot) request["revision"] = std::to_string(cluster_revision_);
    operations.emplace_back()["request_range"] = std::move(request);
  };
  // Without an end, etcd looks the key up instead of scanning its index.
  const auto add_key = [&](const std::string& key) { add({{"key", encoded(prefix_ + key)}}); };
  std::ranges::for_each(query.keys, add_key);
  add_key(kv::kDataEnd);
  if (query.range) {
    json request = to_json(*query.range);
    request["limit"] = std::min(query.limit, range_rows_);
    add(std::move(request));
  }
  return {{"success", std::move(operations)}};
}

std::optional<Storage::View> Storage::parse_view(const Query& query, const json& document) const {
  View out;
  for (const std::string& key : query.keys) out.found.push_back({key});
  out.found.push_back({kv::kDataEnd});
  const json& responses = child(document, "responses");
  if (!responses.is_array() || responses.size() != out.found.size() + query.range.has_value())
    return std::nullopt;
  for (std::size_t i = 0; i < responses.size(); ++i) {
    const json& range = child(responses[i], "response_range");
    if (!range.is_object()) return std::nullopt;
    const bool is_page = i == out.found.size();
    for (const json& key_value : child(range, "kvs")) {
      auto row = parse_row(key_value);
      if (!row || !(is_page ? query.range->contains(row->key) : row->key == out.found[i].key))
        return std::nullopt;
      if (is_page) {
        out.append(*std::move(row), query.limit);
      } else {
        out.found[i] = *std::move(row);
      }
    }
    out.has_more |= !out.page.empty() && bool_at(range, "more");
  }
  out.sequence = out.found.back().revision;
  out.found.pop_back();
  return out;
}

Result<Storage::View, kv::Response> Storage::read(const Query& query) {
  auto body = call(to_json(query));
  if (!body) {
    range_rows_ = kRangeRowsMin;
    body = call(to_json(query));  // at the next member
  }
  if (!body) return Fail(kv::failure(Status::kUnavailable, body.error().text));
  const json document = json::parse(*body, nullptr, false);
  auto view = parse_view(query, document);
  if (!view) return Fail(unexpected(Status::kUnavailable, *body));
  if (!view->page.empty())
    range_rows_ = std::clamp(view->page.size() * kv::kPageBytes / view->page_bytes, kRangeRowsMin,
                             kRangeRowsMax);
  if (reads_ == Reads::kLatest || cluster_revision_ == 0) {
    sequence_ = view->sequence;
    cluster_revision_ = integer_at(child(document, "header"), "revision");
  }
  return *std::move(view);
}

// --- Writes

Result<std::uint64_t, kv::Response> Storage::commit(const Transaction& transaction) {
  json conditions = json::array(), operations = json::array();
  for (const auto& [key, revision] : transaction.unchanged)
    conditions.push_back(is_unchanged(prefix_ + key, revision));
  for (const kv::Range& range : transaction.erasures)
    operations.emplace_back()["request_delete_range"] = to_json(range);
  for (const kv::Entry& row : transaction.puts)
    operations.push_back(put(prefix_ + row.key, as_string_view(row.value)));
  operations.push_back(put(prefix_ + kv::kDataEnd, ""));
  const auto body = call({{"compare", std::move(conditions)}, {"success", std::move(operations)}});
  if (!body) {
    const bool is_full = body.error().text.contains("database space exceeded");
    return Fail(kv::failure(is_full ? Status::kFull : Status::kUnknown, body.error().text));
  }
  const json document = json::parse(*body, nullptr, false);
  const std::uint64_t revision = integer_at(child(document, "header"), "revision");
  if (revision == 0) return Fail(unexpected(Status::kUnknown, *body));
  if (!bool_at(document, "succeeded")) return Fail(kv::failure(Status::kConflict));
  return revision;
}

// --- Watches

// etcd never splits a revision over several messages.
std::optional<kv::Entries> Storage::parse_events(const json& events,
                                                 std::uint64_t& sequence) const {
  kv::Entries out;
  for (const json& event : events) {
    auto row = parse_row(child(event, "kv"));
    if (!row || row->revision < sequence) return std::nullopt;
    sequence = row->revision;
    row->deleted = string_at(event, "type") == "DELETE";
    if (row->key.starts_with(kv::kDataBegin)) out.push_back(*std::move(row));
  }
  return out;
}

Result<void, kv::Response> Storage::watch(std::uint64_t sequence, const Observer& observer) {
  if (!transport_) return Fail(kv::failure(Status::kUnavailable, transport_.error().text));
  json request = to_json(kv::Range{kv::kDataBegin, kv::Range::of(kv::kDataEnd).end});
  // The revision of an idle store may have been compacted.
  request["start_revision"] =
      std::to_string((sequence == sequence_ ? cluster_revision_ : sequence) + 1);
  Result<void, kv::Response> out =
      Fail(kv::failure(Status::kUnavailable, "etcd has not started a watch"));
  const auto handle_line = [&](std::string_view line) {
    const json document = json::parse(line, nullptr, false);
    const json& result = child(document, "result");
    auto changes = parse_events(child(result, "events"), sequence);
    if (changes && result.is_object() && !bool_at(result, "canceled")) {
      observer(*std::move(changes), sequence);
      out = {};
    } else {
      const bool is_compacted = integer_at(result, "compact_revision") != 0;
      out = Fail(unexpected(is_compacted ? Status::kGap : Status::kUnavailable, line));
    }
    return out.has_value();
  };
  const auto ended =
      (*transport_)
          ->stream({"/v3/watch", dump({{"create_request", request}})}, kWatchDuration, handle_line);
  if (!ended && ended.error().code == Errc::kTooLarge) return Fail(kv::failure(Status::kGap));
  return out;
}

}  // namespace ginnel::etcd
