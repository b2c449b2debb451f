#include "cli/reply_jobs.h"

#include <ostream>
#include <thread>

#include "base/bytes.h"
#include "cli/attachment.h"

namespace ginnel::cli {

ReplyJobs::~ReplyJobs() {
  is_terminating_ = true;
  std::unique_lock lock(mutex_);
  for (Filter& filter : running_) filter.stop();
  changed_.wait(lock, [&] { return running_.empty(); });
}

void ReplyJobs::handle(const Request& request) {
  std::unique_lock lock(mutex_);
  if (!is_accepting_) return (void)request.fail(Errc::kNotServed);
  const Nanoseconds remaining = request.remaining();
  std::string headers;
  for (const auto& [name, value] : request.headers()) headers += name + ":" + value + "\n";
  const io::Environment variables = {
      {"GINNEL_FROM_ID", request.from().is_nil() ? "" : request.from().text()},
      {"GINNEL_FROM_NAME", std::string(request.from_name())},
      {"GINNEL_CHANNEL", std::string(request.channel())},
      {"GINNEL_HEADERS", headers},
      {"GINNEL_REMAINING", std::to_string(to_seconds(remaining))}};
  std::list<Filter> added;  // takes no slot if the thread cannot be created
  added.emplace_back(command_, variables);
  std::thread([this, request, job = added.begin()] {
    run(*job, request);
    const std::lock_guard finished(mutex_);
    running_.erase(job);
    changed_.notify_all();
  }).detach();
  running_.splice(running_.end(), added);
  changed_.wait(lock, [&] { return running_.size() < jobs_max_ || !is_accepting_; });
}

void ReplyJobs::stop_accepting() {
  const std::lock_guard lock(mutex_);
  is_accepting_ = false;
  changed_.notify_all();
}

bool ReplyJobs::is_drained() {
  const std::lock_guard lock(mutex_);
  return running_.empty();
}

void ReplyJobs::run(Filter& filter, const Request& request) {
  const auto output = filter.run(as_string_view(request.data()));
  if (!output) {
    std::string_view text = filter.error_output();
    while (text.ends_with('\n')) text.remove_suffix(1);
    if (text.empty() || output.error().code != Errc::kReplyFailed) text = output.error().text;
    (void)request.fail(static_cast<std::uint32_t>(filter.exit_status()), text);
    return report(output.error());
  }
  auto sent = request.reply(*output);
  while (!sent && sent.error().code == Errc::kWouldBlock && !is_terminating_) {
    std::this_thread::sleep_for(kWaitSlice);
    sent = request.reply(*output);
  }
  if (!sent) report(sent.error());
}

void ReplyJobs::report(const Error& error) {
  const std::lock_guard lock(errors_mutex_);
  errors_ << "ginnel: reply: " << error.text << " [" << code_name(error.code) << "]\n"
          << std::flush;
}

}  // namespace ginnel::cli
