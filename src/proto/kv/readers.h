// The client's side of the reads that take several operations. Hubs keep no state for them, so each
// operation can go to any hub. Both classes are used like this:
//
//   std::optional<Response> result;
//   while (!result) result = reader.handle(call(reader.next()));  // kOk or kGap
#pragma once
#include <map>

#include "proto/kv/messages.h"

namespace ginnel::kv {

// Assembles a snapshot from pages. Before it adds a page, it brings the earlier ones up to that
// page's revision, so backends need no old versions.
class Lister {
 public:
  explicit Lister(Scan query) : query_(std::move(query)), cursor_(query_.after) {}

  Operation next() const;
  // Returns the entries by key, or kUnavailable after too many gaps.
  std::optional<Response> handle(Response response);

 private:
  void apply(Entries changes);
  std::optional<Response> restart();

  Scan query_;
  std::map<std::string, Entry> entries_;  // the keys up to cursor_, at revision_
  std::string cursor_;
  Revision revision_ = 0;
  std::optional<Response> page_;  // the next one
  int restarts_ = 0;
};

// Lists a prefix and follows its changes. After a gap, it lists the prefix again.
class Watcher {
 public:
  explicit Watcher(std::string prefix) : prefix_(std::move(prefix)), lister_(Scan{prefix_}) {}

  Operation next() const;
  // Returns changes by revision. Fails like Lister, and can still be used afterward.
  std::optional<Response> handle(Response response);
  // Makes the next result come without waiting for a change.
  void interrupt() { is_interrupted_ = true; }

 private:
  Response difference(Response snapshot) const;

  std::string prefix_;
  std::optional<Lister> lister_;
  std::map<std::string, Revision> reported_;
  Revision revision_ = 0;
  bool is_interrupted_ = true;
};

}  // namespace ginnel::kv
