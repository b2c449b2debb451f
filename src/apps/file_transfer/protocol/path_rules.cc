#include "apps/file_transfer/protocol/path_rules.h"

#include <algorithm>

#include "apps/file_transfer/protocol/manifest.h"

namespace ginnel::file_transfer {
namespace {

constexpr std::string_view kPartSuffix = ".ginnel-part";
// Hex digits from the hash of the sender's name; enough to resist impersonation.
constexpr std::size_t kSenderHashLength = 16;

bool has_control_character(std::string_view text) {
  return std::ranges::any_of(
      text, [](char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7f; });
}

bool is_hidden(std::string_view name) { return name.starts_with('.'); }

// Matches the names of partial files. A sender could use such a name to overwrite another
// transfer's data.
bool is_part_name(std::string_view name) { return is_hidden(name) && name.ends_with(kPartSuffix); }

Rejection denied(std::string reason) { return {RejectCode::kDenied, std::move(reason)}; }

std::optional<Rejection> validate_destination(const Offer& offer) {
  const auto directory = split_relative_path(offer.directory);
  if (!directory) return denied("the destination must be a relative path without \"..\"");
  const auto tree = split_relative_path(offer.tree);
  if (!tree || std::ranges::any_of(*tree, is_part_name)) return denied("invalid directory path");
  const std::string& first = tree->empty() ? offer.name : tree->front();
  if (is_hidden(first) || std::ranges::any_of(*directory, is_hidden))
    return denied("dotfiles are only accepted inside a transferred directory");
  if (directory->size() + tree->size() > kDepthMax)
    return denied("more than " + std::to_string(kDepthMax) + " nested directories");
  return std::nullopt;
}

std::optional<Rejection> validate_kind(const Offer& offer) {
  switch (offer.kind) {
    case Kind::kFile: break;
    case Kind::kLink:
      if (offer.tree.empty()) return denied("symbolic links are only accepted inside a directory");
      if (offer.size > kLinkBytesMax) return denied("symbolic link target is too long");
      break;
    case Kind::kDirectory:
      if (offer.size > kManifestBytesMax) return denied("too many entries in one directory");
      break;
    case Kind::kTree:
      if (offer.size > 0 || !offer.tree.empty())
        return denied("invalid start of directory transfer");
      break;
  }
  return std::nullopt;
}

}  // namespace

bool is_file_name(std::string_view name) {
  return !name.empty() && name != "." && name != ".." && !name.contains('/') &&
         !has_control_character(name);
}

std::string part_name(std::string_view name) {
  return "." + std::string(name) + std::string(kPartSuffix);
}

std::string tree_part_name(std::string_view name, std::string_view sender) {
  const std::string sender_hash =
      to_hex(crypto::sha256({bytes_of(sender)})).substr(0, kSenderHashLength);
  return part_name(std::string(name) + "." + sender_hash);
}

std::optional<std::vector<std::string>> split_relative_path(std::string_view directory) {
  if (directory.starts_with('/') || has_control_character(directory)) return std::nullopt;
  std::vector<std::string> out;
  while (!directory.empty()) {
    const std::size_t end = std::min(directory.find('/'), directory.size());
    const std::string_view name = directory.substr(0, end);
    if (name == "..") return std::nullopt;
    if (!name.empty() && name != ".") out.emplace_back(name);
    directory.remove_prefix(std::min(end + 1, directory.size()));
  }
  return out;
}

bool is_contained_link(std::string_view content, std::string_view tree) {
  const auto directories = split_relative_path(tree);
  if (!directories || directories->empty() || content.empty() || content.size() > kLinkBytesMax)
    return false;
  std::size_t up = 0;
  while (content == ".." || content.starts_with("../")) {
    ++up;
    content.remove_prefix(std::min<std::size_t>(3, content.size()));
  }
  return up < directories->size() && split_relative_path(content).has_value();
}

std::optional<Rejection> validate_offer(const Offer& offer) {
  if (!is_file_name(offer.name))
    return denied("the file name is invalid or contains control characters");
  if (is_part_name(offer.name)) return denied("this name is reserved for partial files");
  if (auto rejection = validate_destination(offer)) return rejection;
  if (auto rejection = validate_kind(offer)) return rejection;
  const bool is_tree = offer.tree.empty() && offer.kind != Kind::kFile;
  const std::string part = is_tree ? tree_part_name(offer.name, "") : part_name(offer.name);
  if (part.size() > kNameBytesMax) {
    return Rejection{RejectCode::kFile,
                     "the name is too long: with the suffix added during transfer, it exceeds " +
                         std::to_string(kNameBytesMax) + " bytes"};
  }
  return std::nullopt;
}

}  // namespace ginnel::file_transfer
