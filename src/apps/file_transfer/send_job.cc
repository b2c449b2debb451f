#include "apps/file_transfer/send_job.h"

#include <algorithm>
#include <filesystem>

#include "apps/file_transfer/protocol/path_rules.h"
#include "io/system_error.h"

namespace ginnel::apps {
namespace {

namespace fs = std::filesystem;
using file_transfer::Kind;
using file_transfer::ManifestEntry;

// Returns true for errors that do not abort the job.
bool is_per_file_error(Errc code) {
  return code == Errc::kExists || code == Errc::kDenied || code == Errc::kFile ||
         code == Errc::kPermission || code == Errc::kTooLarge;
}

Result<std::vector<std::string>, Error> sorted_names_in(const std::string& directory) {
  std::vector<std::string> out;
  std::error_code error;
  for (fs::directory_iterator it(directory, error), end; !error && it != end; it.increment(error))
    out.push_back(it->path().filename().string());
  if (error) return Fail(io::system_error(error.value(), Errc::kFile, "send " + directory));
  std::ranges::sort(out);
  return out;
}

std::uint16_t mode_of(const std::string& path) {
  std::error_code error;
  const auto mode = static_cast<unsigned>(fs::status(path, error).permissions());
  return static_cast<std::uint16_t>(mode & file_transfer::kModeMax);
}

}  // namespace

void SendJob::record_failure(const Error& error) {
  if (!is_per_file_error(error.code) || files_.is_sender_rejected()) {
    if (std::exchange(aborted_, true)) return;  // record a fatal error only once
  }
  const bool rejected = error.code == Errc::kExists || error.code == Errc::kDenied;
  ++(rejected ? counts_.rejected : counts_.failed);
  if (failures_.size() < kStoredFailuresMax) failures_.push_back(error);
}

void SendJob::send(const std::string& path) {
  if (aborted_) return;
  std::error_code error;
  if (fs::is_directory(path, error)) {
    send_tree(path);
  } else {
    send_file(path);
  }
}

void SendJob::send_file(const std::string& path) {
  auto source = Source::open(path);
  if (!source) return record_failure(source.error());
  const Delivery delivery{source->name(), source->size(), false, {}};
  files_.post(*std::move(source), [this, delivery](const Result<SentFile, Error>& sent) {
    if (!sent) return record_failure(sent.error());
    record_sent(*sent);
    on_delivery_({delivery.name, delivery.size, false, *sent, {}});
  });
}

// The first offer checks that the receiver accepts the directory; the last one commits it.
void SendJob::send_tree(const std::string& path) {
  const std::string name = base_name(path);
  if (name.empty()) {
    return record_failure({Errc::kFile, "send " + path + ": this directory has no name",
                           "send its subdirectories instead"});
  }
  const auto names = sorted_names_in(path);
  if (!names) return record_failure(names.error());
  bool accepted = false;
  files_.post(Source(path, {.kind = Kind::kTree, .name = name}, {}),
              [&](const Result<SentFile, Error>& sent) {
                accepted = sent.has_value();
                if (!sent) record_failure(sent.error());
              });
  files_.flush();
  if (!accepted) return;
  const Counts before = counts_;
  const Manifest entries = send_content(path, name, *names);
  const auto entry = send_manifest(path, {.mode = mode_of(path), .name = name}, entries);
  if (!entry) return;
  const Counts counts{counts_.sent - before.sent, counts_.unchanged - before.unchanged,
                      counts_.rejected - before.rejected, counts_.failed - before.failed};
  on_delivery_({name, entry->size, true, {.digest = entry->digest}, counts});
}

SendJob::Manifest SendJob::send_content(const std::string& path, const std::string& tree,
                                        const std::vector<std::string>& names) {
  Manifest entries;
  for (const std::string& name : names) {
    if (aborted_) break;
    const std::string child_path = path + "/" + name;
    std::error_code error;
    if (fs::is_directory(fs::symlink_status(child_path, error))) {
      const auto entry = send_subdirectory(child_path, {.name = name, .tree = tree});
      if (entry) entries.push_back(*entry);
      continue;
    }
    auto source = Source::open_in(child_path, tree);
    if (!source) {
      record_failure(source.error());
      continue;
    }
    const std::uint64_t size = source->offer().kind == Kind::kFile ? source->size() : 0;
    files_.post(*std::move(source), [&, name, size](const Result<SentFile, Error>& sent) {
      if (!sent) return record_failure(sent.error());
      record_sent(*sent);
      entries.push_back({size, sent->digest, name});
    });
  }
  files_.flush();  // finish now, because the callbacks use `entries`
  std::ranges::sort(entries, {}, &ManifestEntry::name);
  return entries;
}

std::optional<ManifestEntry> SendJob::send_subdirectory(const std::string& path,
                                                        file_transfer::Offer offer) {
  const auto names = sorted_names_in(path);
  if (!names) {
    record_failure(names.error());
    return std::nullopt;
  }
  const Manifest entries = send_content(path, offer.tree + "/" + offer.name, *names);
  offer.mode = mode_of(path);
  return send_manifest(path, std::move(offer), entries);
}

std::optional<ManifestEntry> SendJob::send_manifest(const std::string& path,
                                                    file_transfer::Offer offer,
                                                    const Manifest& entries) {
  if (aborted_) return std::nullopt;
  std::optional<ManifestEntry> out;
  ByteVector encoded;
  std::uint64_t size = 0;
  for (const ManifestEntry& entry : entries) {
    file_transfer::append(entry, encoded);
    size += entry.size;
  }
  offer.kind = Kind::kDirectory;
  const std::string name = offer.name;
  files_.post(Source(path, std::move(offer), std::move(encoded)),
              [&](const Result<SentFile, Error>& sent) {
                if (!sent) return record_failure(sent.error());
                out = ManifestEntry{size, sent->digest, name};
              });
  files_.flush();
  return out;
}

}  // namespace ginnel::apps
