#include "proto/kv/readers.h"

namespace ginnel::kv {
namespace {

constexpr int kListRestartsMax = 8;

}  // namespace

Operation Lister::next() const {
  if (page_) return Changes{query_.prefix, revision_, page_->revision};
  const auto found = static_cast<std::uint32_t>(entries_.size());
  return Scan{query_.prefix, cursor_, query_.limit == 0 ? 0 : query_.limit - found};
}

std::optional<Response> Lister::handle(Response response) {
  if (!response.ok() || response.revision < revision_) return restart();
  if (page_ || revision_ == 0) revision_ = response.revision;
  if (page_) {
    apply(std::move(response.entries));
  } else {
    page_ = std::move(response);
  }
  if (revision_ < page_->revision) return std::nullopt;

  Response page = *std::exchange(page_, {});
  const bool is_last = !page.has_more || page.entries.empty();
  if (!page.entries.empty()) cursor_ = page.entries.back().key;
  apply(std::move(page.entries));
  const std::size_t limit = query_.limit == 0 ? SIZE_MAX : query_.limit;
  if (!is_last && entries_.size() < limit) return std::nullopt;
  Response out{.revision = revision_};
  while (!entries_.empty() && out.entries.size() < limit)
    out.entries.push_back(std::move(entries_.extract(entries_.begin()).mapped()));
  return out;
}

void Lister::apply(Entries changes) {
  for (Entry& change : changes) {
    if (change.deleted) {
      entries_.erase(change.key);
    } else if (query_.after < change.key && change.key <= cursor_) {
      entries_[change.key] = std::move(change);
    }
  }
}

std::optional<Response> Lister::restart() {
  entries_.clear();
  cursor_ = query_.after;
  revision_ = 0;
  page_.reset();
  if (++restarts_ % kListRestartsMax != 0) return std::nullopt;
  return failure(Status::kUnavailable, "it changes faster than this node can list it");
}

Operation Watcher::next() const {
  if (lister_) return lister_->next();
  return Changes{prefix_, revision_, is_interrupted_ ? std::optional(revision_) : std::nullopt};
}

std::optional<Response> Watcher::handle(Response response) {
  if (lister_) {
    auto snapshot = lister_->handle(std::move(response));
    if (!snapshot || !snapshot->ok()) return snapshot;
    lister_.reset();
    response = difference(*std::move(snapshot));
  } else if (!response.ok()) {
    lister_.emplace(Scan{prefix_});
    return std::nullopt;
  }
  revision_ = response.revision;
  for (const Entry& change : response.entries) {
    reported_[change.key] = change.revision;
    if (change.deleted) reported_.erase(change.key);
  }
  if (!std::exchange(is_interrupted_, false) && response.entries.empty()) return std::nullopt;
  return response;
}

// A deletion that was missed gets the revision of the snapshot.
Response Watcher::difference(Response snapshot) const {
  Entries deletions;
  for (const auto& [key, revision] : reported_) {
    if (!std::ranges::binary_search(snapshot.entries, key, {}, &Entry::key))
      deletions.push_back({key, {}, snapshot.revision, true});
  }
  std::erase_if(snapshot.entries, [&](const Entry& entry) {
    const auto it = reported_.find(entry.key);
    return it != reported_.end() && it->second == entry.revision;
  });
  std::ranges::sort(snapshot.entries, {},
                    [](const Entry& x) { return std::tie(x.revision, x.key); });
  std::ranges::move(deletions, std::back_inserter(snapshot.entries));
  return snapshot;
}

}  // namespace ginnel::kv
