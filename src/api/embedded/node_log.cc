#include "api/embedded/node_log.h"

#include <cstdio>

#include "base/printable.h"
#include "base/problems.h"
#include "node/node.h"
#include "node/reporting/status_view.h"

namespace ginnel::api {
namespace {

LogLevel to_log_level(node::Notice::Level level) {
  switch (level) {
    case node::Notice::Level::kInfo: return LogLevel::kInfo;
    case node::Notice::Level::kWarning: return LogLevel::kWarning;
    case node::Notice::Level::kError: break;
  }
  return LogLevel::kError;
}

}  // namespace

void NodeLog::write(LogLevel level, const std::string& text) {
  if (queued_ >= kQueuedMax) {
    ++dropped_;
    return;
  }
  ++queued_;
  executor_.dispatch(this, [self = shared_from_this(), level, line = printable(text)] {
    self->deliver(level, line);
  });
}

void NodeLog::deliver(LogLevel level, const std::string& text) {
  const std::size_t dropped = --queued_ == 0 ? dropped_.exchange(0) : 0;
  if (executor_.is_muted()) {
    // The node is closed, so whatever the handler refers to may be gone.
    if (level != LogLevel::kInfo) std::fprintf(stderr, "ginnel: %s\n", text.c_str());
    return;
  }
  try {
    handler_(level, text);
    if (dropped > 0) handler_(LogLevel::kWarning, std::to_string(dropped) + " log lines dropped");
  } catch (...) {
    // Logging the exception would call the handler again. Only pthread_exit() may unwind further.
    if (!std::current_exception()) throw;
  }
}

void NodeLog::handle(const node::Node& core, Instant now, const node::Event& event) {
  if (const auto* notice = std::get_if<node::Notice>(&event)) {
    const std::string hint = library_hint(notice->remedy, notice->remedy_arguments);
    write(to_log_level(notice->level),
          notice->text + (hint.empty() ? "" : "; " + hint) +
              (notice->code.empty() ? "" : " [" + notice->code.name() + "]"));
  } else if (const auto* changed = std::get_if<node::HubChanged>(&event)) {
    const auto hub = core.status().peer_info(now, changed->hub);
    const std::string name = hub ? hub->name : changed->hub.text();
    if (changed->online) return write(LogLevel::kInfo, "registered with hub " + name);
    write(LogLevel::kWarning, "lost hub " + name);
  }
}

}  // namespace ginnel::api
