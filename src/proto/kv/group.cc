#include "proto/kv/group.h"

namespace ginnel::kv {

bool Group::add(const Operation& operation) {
  if (size_ == kOperationsMax) return false;
  if (const auto* write = std::get_if<Write>(&operation)) return add(*write);
  if (std::holds_alternative<Get>(operation) || std::holds_alternative<Probe>(operation)) {
    ++size_;
    return true;
  }
  // Any other operation needs a group of its own.
  if (size_ > 0) return false;
  size_ = kOperationsMax;
  return true;
}

// All writes of a group are decided on the same state, so none may depend on another. A revision
// also identifies a key's value, which compare-and-swap relies on.
bool Group::add(const Write& write) {
  const bool is_first = keys_.empty();
  const bool has_new_key = keys_.insert(write.key).second;
  const bool has_new_id = ids_.emplace(write.id.since, write.id.nonce).second;
  const std::size_t bytes = Entry{write.key}.cost() + (write.value ? write.value->size() : 0);
  if (!is_first) {
    if (!has_new_key || !has_new_id) return false;
    if (bytes_ + bytes > kBytesMax) return false;
  }
  ++size_;
  bytes_ += bytes;
  return true;
}

}  // namespace ginnel::kv
