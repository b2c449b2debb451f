// A hash trie whose copies share their nodes. A copy takes constant time, and a change to either
// copy duplicates only the path to the affected leaf.
//
// Any thread may look up keys in a copy that nobody changes; lookups take no lock and never
// allocate. All copies of a map must be made, changed and destroyed on one thread.
#pragma once
#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

namespace ginnel {

template <class Key, class Value, class Hash = std::hash<Key>>
class PersistentMap {
 public:
  // The result is valid until this copy is changed or destroyed.
  const Value* find(const Key& key) const {
    const Node* node = root_.get();
    for (Path path(key); node && !node->is_leaf();) node = node->children[path.next()].get();
    if (!node) return nullptr;
    const auto found = node->entries.size() <= kLeafEntriesMax
                           ? std::ranges::find(node->entries, key, &Entry::first)
                           : position(node->entries, key);
    return found != node->entries.end() && found->first == key ? &found->second : nullptr;
  }
  void set(const Key& key, Value value) { insert(root_, 0, {key, std::move(value)}); }
  void erase(const Key& key) {
    if (find(key)) remove(root_, Path(key), key);
  }

  friend bool operator==(const PersistentMap& a, const PersistentMap& b) {
    return a.includes(b.root_.get()) && b.includes(a.root_.get());
  }

 private:
  static constexpr unsigned kBitsPerLevel = 4;
  static constexpr unsigned kDepthMax = 64 / kBitsPerLevel;
  // Only keys with equal hashes make a leaf larger. Leaves are sorted, so those stay fast.
  static constexpr std::size_t kLeafEntriesMax = 8;

  using Entry = std::pair<Key, Value>;
  struct Node {
    bool is_leaf() const { return children.empty(); }
    std::vector<std::shared_ptr<Node>> children;  // null where there are no keys
    std::vector<Entry> entries;
  };
  using Link = std::shared_ptr<Node>;

  // The indices of the children that lead to a key, starting at `depth`.
  class Path {
   public:
    // Fibonacci hashing moves the entropy of a weak hash into the high bits.
    explicit Path(const Key& key, unsigned depth = 0)
        : bits_(std::uint64_t{Hash()(key)} * 0x9e3779b97f4a7c15 << depth * kBitsPerLevel) {}
    std::size_t next() {
      const auto out = static_cast<std::size_t>(bits_ >> (64 - kBitsPerLevel));
      bits_ <<= kBitsPerLevel;
      return out;
    }

   private:
    std::uint64_t bits_;
  };

  static auto position(auto& entries, const Key& key) {
    return std::ranges::lower_bound(entries, key, {}, &Entry::first);
  }
  // Returns a node that no other copy can reach.
  static Node& unshare(Link& link) {
    if (!link) link = std::make_shared<Node>();
    if (link.use_count() > 1) link = std::make_shared<Node>(*link);
    return *link;
  }

  static void insert(Link& link, unsigned depth, Entry entry) {
    Node& node = unshare(link);
    if (!node.is_leaf()) {
      Link& child = node.children[Path(entry.first, depth).next()];
      return insert(child, depth + 1, std::move(entry));
    }
    const auto at = position(node.entries, entry.first);
    if (at != node.entries.end() && at->first == entry.first) {
      *at = std::move(entry);
      return;
    }
    node.entries.insert(at, std::move(entry));
    if (node.entries.size() <= kLeafEntriesMax || depth == kDepthMax) return;
    node.children.resize(1u << kBitsPerLevel);
    std::vector<Entry> entries;
    entries.swap(node.entries);
    for (Entry& moved : entries) insert(link, depth, std::move(moved));
  }

  static void remove(Link& link, Path path, const Key& key) {
    Node& node = unshare(link);
    if (node.is_leaf()) {
      node.entries.erase(position(node.entries, key));
    } else {
      Link& child = node.children[path.next()];
      remove(child, path, key);
    }
    const auto is_null = [](const Link& child) { return !child; };
    if (node.entries.empty() && std::ranges::all_of(node.children, is_null)) link.reset();
  }

  bool includes(const Node* node) const {
    if (!node) return true;
    for (const auto& [key, value] : node->entries) {
      const Value* own = find(key);
      if (!own || *own != value) return false;
    }
    return std::ranges::all_of(node->children,
                               [this](const Link& child) { return includes(child.get()); });
  }

  Link root_;
};

}  // namespace ginnel
