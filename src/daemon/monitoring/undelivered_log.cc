#include "daemon/monitoring/undelivered_log.h"

#include <spdlog/spdlog.h>

namespace ginnel::daemon {

void UndeliveredLog::record(Instant now, const std::string& name,
                            const node::Undelivered& message) {
  if (const auto text = line(now, name, message)) spdlog::warn("{}", *text);
}

std::optional<std::string> UndeliveredLog::line(Instant now, const std::string& name,
                                                const node::Undelivered& message) {
  const std::string& peer = name.empty() ? message.peer_text : name;
  if (entries_.size() >= kPeersMax && !entries_.contains(peer)) entries_.clear();
  Entry& entry = entries_[peer];
  entry.suppressed += message.count;
  if (entry.next_log_at > now) return std::nullopt;
  const std::size_t count = std::exchange(entry.suppressed, 0);
  entry.next_log_at = now + kLogInterval;
  std::string out = count == 1 ? "a message to " : std::to_string(count) + " messages to ";
  out += peer.empty() ? "subscribers" : peer;
  out += message.sent ? " may not have arrived" : " could not be sent";
  if (count > 1) out += " (latest shown)";
  return out + ": " + message.error.text + " [" + std::string(code_name(message.error.code)) +
         "]; channel " + message.channel;
}

}  // namespace ginnel::daemon
