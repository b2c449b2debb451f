#include "node/members/health_reports.h"

#include <functional>

#include "base/problems.h"
#include "proto/wire/signing.h"

namespace ginnel::node {

void HealthReports::set_problems(Problems problems) {
  std::ranges::stable_sort(problems, std::greater(), &wire::HealthProblem::is_error);
  Problems out, other_subjects, repeated;
  std::set<std::string> subjects;
  for (wire::HealthProblem& problem : problems) {
    problem.text.resize(std::min(problem.text.size(), wire::HealthProblem::kTextBytesMax));
    problem.subject.resize(std::min(problem.subject.size(), wire::HealthProblem::kSubjectBytesMax));
    std::ranges::replace_if(problem.subject, std::not_fn(wire::HealthProblem::is_subject_character),
                            '?');
    const bool is_new_code = std::ranges::count(out, problem.code, &wire::HealthProblem::code) == 0;
    const bool is_new_subject = subjects.insert(problem.subject).second;
    (is_new_code ? out : is_new_subject ? other_subjects : repeated).push_back(std::move(problem));
  }
  out.insert(out.end(), other_subjects.begin(), other_subjects.end());
  out.insert(out.end(), repeated.begin(), repeated.end());
  out.resize(std::min(out.size(), wire::Health::kProblemsMax));
  problems_ = std::move(out);
  send_changes();
}

void HealthReports::set_blocked_routes(std::set<Prefix> ranges) {
  blocked_routes_ = std::move(ranges);
  send_changes();
}

const HealthReports::Problems* HealthReports::problems_of(const Id& node) const {
  if (node == self_.id) return problems_ ? &*problems_ : nullptr;
  const auto report = received_.find(node);
  return config_.hub && report != received_.end() ? &report->second.problems : nullptr;
}

std::vector<Id> HealthReports::reporters_of(const ProblemCode& code) const {
  std::vector<Id> out;
  for (const auto& [id, report] : received_) {
    if (std::ranges::count(report.problems, code, &wire::HealthProblem::code) > 0)
      out.push_back(id);
  }
  return out;
}

bool HealthReports::is_blocked(const Id& router, const Prefix& range) const {
  const auto report = received_.find(router);
  if (report == received_.end() || !report->second.blocked_routes.contains(range)) return false;
  const Session* session = find(router);
  return session && session->has_key_pair;
}

void HealthReports::handle_session_up(Session& session) {
  if (sent_.contains(*session.id)) sent_[*session.id].reset();
  send_change(session);
}

void HealthReports::handle_session_reset(const Id& peer) {
  sent_.erase(peer);
  received_.erase(peer);
}

void HealthReports::handle_report(const Session& session, ConstBytes body) {
  auto report = out_.parsed(wire::parse<wire::Health>(body));
  if (!report) return;
  if (!config_.hub) report->problems.clear();
  received_[*session.id] = *std::move(report);
  if (received_.size() > sessions_.count() + directory_.peers().size())
    std::erase_if(received_, [&](const auto& entry) { return is_gone(entry.first); });
}

// Unless a route is blocked, the work does not depend on the number of sessions.
void HealthReports::send_changes() {
  std::erase_if(sent_, [&](const auto& entry) { return is_gone(entry.first); });
  if (!blocked_routes_.empty()) {
    for (const auto& [handle, session] : sessions_.all()) send_change(*session);
    return;
  }
  for (const auto& [handle, hub] : sessions_.hubs()) send_change(*hub);
  for (const auto& [id, report] : sent_) {
    if (Session* session = find(id)) send_change(*session);
  }
}

void HealthReports::send_change(Session& session) {
  if (!session.id || !session.is_ready() || !session.has_key_pair) return;
  if (session.is_to_hub() && !session.is_to_online_hub()) return;
  const bool includes_problems = problems_ && session.id->is_hub();
  if (!includes_problems && blocked_routes_.empty() && !sent_.contains(*session.id)) return;
  wire::Health report{blocked_routes_, includes_problems ? *problems_ : Problems()};
  std::optional<wire::Health>& sent = sent_[*session.id];
  // Reports supersede each other, so they need not pile up for an unreachable peer.
  if (sent == report || SessionTable::control_outstanding(session) > wire::Health::kBytesMax)
    return;
  if (sessions_.send_control(session, wire::ControlType::kHealth, wire::to_bytes(report)))
    sent = report;
}

}  // namespace ginnel::node
