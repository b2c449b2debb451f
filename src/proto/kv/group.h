// Selects the operations that a shared storage executes with one read and one commit.
#pragma once
#include <set>

#include "proto/kv/messages.h"

namespace ginnel::kv {

class Group {
 public:
  // By default, etcd allows 128 operations or conditions in a transaction. A write needs four.
  static constexpr std::size_t kOperationsMax = 31;
  // A page of changes ends with a whole revision, and must still fit a message.
  static constexpr std::size_t kBytesMax = kValueBytesMax;

  // Returns false if the operation must wait for a later group. The first one is always added.
  bool add(const Operation& operation);

 private:
  bool add(const Write& write);

  std::size_t size_ = 0;
  std::size_t bytes_ = 0;
  std::set<std::string> keys_;  // of all writes so far, including those that were refused
  std::set<std::pair<Revision, decltype(RequestId::nonce)>> ids_;
};

}  // namespace ginnel::kv
