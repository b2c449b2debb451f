// The persistent part of an outbox, as the Scheduler sees it.
#pragma once
#include <ginnel/error.h>

#include <functional>
#include <map>
#include <set>

#include "base/bytes.h"
#include "base/instant.h"

namespace ginnel::outbox {

// Orders the messages of one outbox. Positive, and never reused; see first_sequence().
using Sequence = std::int64_t;
// The time since the outbox was created. It follows the monotonic clock while the outbox is open.
using Age = std::chrono::milliseconds;
inline constexpr Age kNever = Age::max();
// Charged for each message in addition to its payload and names.
inline constexpr std::size_t kEntryOverheadBytes = 128;

struct Destination {
  std::string peer;
  std::string channel;
  friend auto operator<=>(const Destination&, const Destination&) = default;
};

struct Entry {
  Sequence sequence = 0;
  Destination to;
  ByteVector data;
  std::string id = {};
  Age expires = kNever;
  std::uint32_t deliveries = 0;  // that have failed
  std::string reason = {};       // why it is a dead letter
  std::string headers = {};      // a header block

  std::size_t cost() const {
    return data.size() + headers.size() + to.peer.size() + to.channel.size() + kEntryOverheadBytes;
  }
};

// Simultaneous readings of both clocks, from which the next run estimates the downtime.
struct ClockReading {
  Age age{};
  std::chrono::milliseconds wall{};
};

struct Usage {
  std::size_t messages = 0;  // without the dead letters
  std::size_t dead_letters = 0;
  std::uint64_t bytes = 0;  // the sum of Entry::cost(), for both
  std::optional<Sequence> oldest;
  Age oldest_stored_at{};
};

// What the storage held when it was opened.
struct Recovered {
  std::set<Destination> destinations;
  Sequence newest = 0;
  std::optional<ClockReading> clock;
};

// The new state of an entry after a failed delivery.
struct FailedDelivery {
  std::uint32_t deliveries = 0;
  std::string reason = {};  // if set, the entry becomes a dead letter
};
using FailedDeliveries = std::map<Sequence, FailedDelivery>;
enum class DeadLetterAction : std::uint8_t { kRetry, kRemove };

using Costs = std::map<Sequence, std::size_t>;
using ExpiryKey = std::pair<Age, Sequence>;

class Storage {
 public:
  // Returns false to end the scan. It must not call the storage.
  using Visitor = std::function<bool(Entry)>;

  virtual ~Storage() = default;

  // Durably applies all changes or none. Ignores the removal of an absent entry.
  virtual Result<void, Error> commit(std::span<const Entry> added, const Costs& removed,
                                     const ClockReading& clock) = 0;
  virtual Result<void, Error> record_failures(const FailedDeliveries& failed) = 0;
  // Applies `action` to the dead letters with this id, and returns them without their payloads.
  virtual Result<std::vector<Entry>, Error> release_dead_letters(std::string_view id,
                                                                 DeadLetterAction action) = 0;
  // Visits the entries for `to` that have not expired at `age`, in order.
  virtual void scan(const Destination& to, Sequence after, Age age, const Visitor& visit) = 0;
  // Visits the entries that have a TTL, in order of expiry.
  virtual void scan_by_expiry(ExpiryKey after, const Visitor& visit) = 0;
  // Visits the dead letters, in order. The other scans skip them.
  virtual void scan_dead_letters(const Visitor& visit) = 0;

  virtual const Recovered& recovered() const = 0;
  virtual const Usage& usage() const = 0;
  // Set by corruption or an I/O error. From then on, commits fail and scans find nothing.
  virtual const std::optional<Error>& failure() const = 0;
};

}  // namespace ginnel::outbox
