// A set backed by a sorted vector, for small keys and read-mostly use. contains() is O(log n);
// insert() and erase() are O(n).
#pragma once
#include <algorithm>
#include <vector>

namespace ginnel {

template <class T>
class FlatSet {
 public:
  FlatSet() = default;
  // `items` may be in any order and contain duplicates.
  explicit FlatSet(std::vector<T> items) : items_(std::move(items)) {
    std::ranges::sort(items_);
    items_.erase(std::unique(items_.begin(), items_.end()), items_.end());
  }

  bool contains(const T& item) const { return std::ranges::binary_search(items_, item); }
  void insert(const T& item) {
    const auto it = std::ranges::lower_bound(items_, item);
    if (it == items_.end() || *it != item) items_.insert(it, item);
  }
  void erase(const T& item) {
    const auto it = std::ranges::lower_bound(items_, item);
    if (it != items_.end() && *it == item) items_.erase(it);
  }

  auto begin() const { return items_.begin(); }
  auto end() const { return items_.end(); }
  std::size_t size() const { return items_.size(); }

 private:
  std::vector<T> items_;
};

}  // namespace ginnel
