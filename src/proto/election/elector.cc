#include "proto/election/elector.h"

#include <algorithm>

#include "base/timers.h"
#include "crypto/sign.h"
#include "proto/control/signing.h"

namespace ginnel::election {
namespace {

// Without a leader, who cannot lead itself shows its roster this often.
constexpr int kPatiencePerShow = 4;
// Messages that wait for the disk. At the limit the oldest ones are dropped: the others ask again.
constexpr std::size_t kWaitingMax = 64;
// For how long the only voter listens after its start, if there are other members: their user may
// have told one of them to go on without it (recover).
constexpr Nanoseconds kListensFirst = 1500ms;
// A few steps beyond the last term are always believed: they need no clock.
constexpr Term kTermsAheadOfLast = 16;

}  // namespace

Elector::Elector(const Id& self, const crypto::NetworkPublic& network,
                 const crypto::IdentitySecret& key, Rng rng)
    : self_(self), network_(network), key_(key.clone()), rng_(std::move(rng)) {}

bool Elector::start(Instant now, Wall wall, ConstBytes saved) {
  set_wall(now, wall);
  auto kept = saved.empty() ? std::optional(Ballot{}) : Ballot::read(saved);
  if (kept) kept_ = std::move(*kept);
  // Before the restart it may have promised a leader to elect nobody else.
  heard_ = now;
  wait_for_beat(now);
  if (may_lead() && count_voters(kept_.roster.members) == 1) {
    stand_due_ = kept_.roster.members.size() > 1 ? now + kListensFirst : now;
  }
  return kept.has_value();
}

void Elector::set_wall(Instant now, Wall wall) {
  wall_since_ = now;
  wall_ = wall;
}

void Elector::set_patience(Nanoseconds patience) {
  patience_ = std::clamp(patience, kPatienceMin, kPatienceMax);
}

void Elector::found(Instant now) {
  kept_.roster = {stamp_of(next_term(now), false), {{self_, crypto::public_of(key_), true}}};
  stand(now, false);
}

void Elector::recover(Instant now) {
  Members members = kept_.roster.members;
  if (!kept_.roster.find(self_)) {  // it was invited, and no Master made it a member
    if (members.size() == kMembersMax) members.pop_back();
    members.push_back({self_, crypto::public_of(key_), true});
  }
  for (Member& member : members) member.votes = member.id == self_;
  kept_.roster = {stamp_of(next_term(now), false), std::move(members)};
  stand(now, false);
}

void Elector::adopt(Instant now, const Mandate& proven) {
  if (standing_ != Standing::kLeader) install(now, proven.roster);
}

// --- messages

void Elector::handle_message(Instant now, const Id& from, ConstBytes body) {
  const auto message = parse_message(body);
  if (!message || from == self_ || !is_credible(now, message->term)) return;
  const bool is_known = kept_.roster.members.empty() || kept_.roster.find(from);
  const bool is_question = std::holds_alternative<Ask>(message->what);
  // So a hub that was removed learns of it, and one that lags behind catches up.
  if (is_question && message->stamp < kept_.roster.stamp) send(from, kept_.roster);
  if (!is_known) return;
  std::visit([&](const auto& what) { handle(now, from, *message, what); }, message->what);
}

void Elector::handle(Instant now, const Id& from, const Message& header, const Ask& ask) {
  const Member* them = kept_.roster.find(from);
  const Member* me = kept_.roster.find(self_);
  const bool is_later = ask.asked > kept_.term && is_credible(now, ask.asked);
  const bool is_again = !ask.trial && ask.asked == kept_.term && kept_.vote == from;
  Answer answer{.asked = ask.asked, .trial = ask.trial, .vote = {}, .granted = false};
  answer.granted = me && me->votes && them && them->may_lead() &&
                   header.stamp == kept_.roster.stamp && (is_later || is_again) &&
                   (ask.called || !has_leader(now));
  if (answer.granted && !ask.trial) {
    follow_term(now, ask.asked);
    if (kept_.vote != from) {
      kept_.vote = from;
      save();
    }
    wait_for_beat(now);
    answer.vote = sign_vote(key_, network_, ask.asked, from, kept_.roster.members);
  }
  send(from, answer);
}

void Elector::handle(Instant now, const Id& from, const Message& header, const Answer& answer) {
  if (header.term > kept_.term && !answer.granted) return follow_term(now, header.term);
  if (standing_ == Standing::kFollower || answer.asked != asked_term_) return;
  if (answer.trial != (standing_ == Standing::kTrial)) return;
  if (!answer.granted) return catch_up(from, header.stamp);
  const Members& members =
      standing_ == Standing::kLeader ? mandate_.roster.members : kept_.roster.members;
  const auto voter = std::ranges::find(members, from, &Member::id);
  if (voter == members.end() || !voter->votes) return;
  if (!answer.trial &&
      !verify_vote(voter->key, network_, asked_term_, self_, members, *answer.vote)) {
    return;
  }
  const bool is_new = votes_.emplace(from, answer.vote.value_or(crypto::Signature{})).second;
  if (standing_ != Standing::kLeader) return count_votes(now);
  if (is_new) mandate_.votes.push_back({from, *answer.vote});
}

// The voter lacks our roster: it gets it, and is asked once more.
void Elector::catch_up(const Id& voter, std::uint64_t stamp) {
  if (stamp >= kept_.roster.stamp || standing_ == Standing::kLeader) return;
  if (!caught_up_.insert(voter).second) return;
  send(voter, kept_.roster);
  send(voter, Ask{asked_term_, standing_ == Standing::kTrial, is_called_});
}

void Elector::handle(Instant now, const Id& from, const Message& header, const Beat& beat) {
  // The answer shows the former leader our later term.
  if (header.term < kept_.term) return send(from, Heard{beat.sent});
  const Roster& latest =
      beat.roster && beat.roster->stamp > kept_.roster.stamp ? *beat.roster : kept_.roster;
  const Member* them = latest.find(from);
  const bool is_other_leader = header.term == kept_.term && standing_ == Standing::kLeader;
  if (!them || !them->id.is_hub() || is_other_leader) return;
  // One that was overtaken may name a shorter patience than we have promised since.
  const bool is_same_leader = header.term == kept_.term && leader_ == from;
  if (is_same_leader && beat.sent < beat_) return;
  follow_term(now, header.term);
  if (standing_ != Standing::kFollower) follow(now);
  leader_ = from;
  beat_ = beat.sent;
  heard_ = now;
  if (beat.roster) install(now, *beat.roster);
  const Nanoseconds patience =
      std::clamp<Nanoseconds>(std::chrono::milliseconds(beat.patience), kPatienceMin, kPatienceMax);
  if (patience != kept_.patience) {
    kept_.patience = patience;
    save();
  }
  wait_for_beat(now);
  send(from, Heard{beat.sent});
}

void Elector::handle(Instant now, const Id&, const Message&, const Roster& roster) {
  if (standing_ != Standing::kLeader) install(now, roster);
}

void Elector::handle(Instant now, const Id& from, const Message& header, const TakeOver&) {
  if (from == leader_ && header.term == kept_.term && may_lead()) stand(now, true);
}

void Elector::install(Instant now, const Roster& roster) {
  if (roster.stamp <= kept_.roster.stamp) return;
  kept_.roster = roster;
  save();
  // A trial or an election goes by the members that it began with.
  if (standing_ != Standing::kFollower && standing_ != Standing::kLeader) follow(now);
}

// --- the disk

void Elector::save() {
  if (!to_save_) ++asked_;
  to_save_ = true;
}

std::optional<Elector::Save> Elector::poll_save() {
  if (!std::exchange(to_save_, false)) return std::nullopt;
  return Save{asked_, kept_.write()};
}

void Elector::handle_saved(Instant now, std::uint64_t number) {
  saved_ = std::max(saved_, number);
  if (!is_saved()) return;
  if (standing_ == Standing::kCandidate) {
    votes_[self_] = sign_vote(key_, network_, kept_.term, self_, kept_.roster.members);
    count_votes(now);
  }
  if (standing_ == Standing::kLeader) count_answers(now);
}

void Elector::handle_not_saved(Instant now) {
  out_.clear();
  follow(now);
  save_again_ = now + kept_.patience;
}

void Elector::send(const Id& to, decltype(Message::what) what) {
  if (out_.size() >= kWaitingMax) out_.pop_front();
  const Message message{kept_.term, kept_.roster.stamp, std::move(what)};
  out_.push_back({{to, control::to_bytes(message)}, asked_});
}

std::optional<Elector::Outgoing> Elector::poll_message() {
  if (out_.empty() || out_.front().save > saved_) return std::nullopt;
  Outgoing next = std::move(out_.front().message);
  out_.pop_front();
  return next;
}

// --- time

void Elector::handle_timeout(Instant now) {
  if (save_again_ && *save_again_ <= now) {
    save_again_.reset();
    save();
  }
  if (standing_ == Standing::kLeader) {
    if (now >= safe_until()) return follow(now);
    if (now >= beat_due_) beat(now);
  } else if (now >= stand_due_) {
    if (!is_saved()) return wait_for_beat(now);
    may_lead() ? begin_trial(now) : show_roster(now);
  }
}

std::optional<Instant> Elector::next_timeout() const {
  const std::size_t members = kept_.roster.members.size();
  if (members > 0 && !kept_.roster.find(self_)) return save_again_;  // it was removed
  if (standing_ == Standing::kLeader) {
    return members > 1 ? earlier(save_again_, std::min(beat_due_, safe_until())) : save_again_;
  }
  return members > 0 ? earlier(save_again_, stand_due_) : save_again_;
}

// --- terms

Term Elector::next_term(Instant now) const {
  const std::int64_t seconds = (wall_ + (now - wall_since_)).ns / 1'000'000'000;
  return std::max(kept_.term + 1, static_cast<Term>(std::max<std::int64_t>(seconds, 0)));
}

bool Elector::is_credible(Instant now, Term term) const {
  return term <= kept_.term + kTermsAheadOfLast || kept_.roster.members.empty() ||
         term <= next_term(now) + kTermsAheadOfClock;
}

bool Elector::may_lead() const {
  const Member* me = kept_.roster.find(self_);
  return me && me->may_lead();
}

// Who has a leader elects nobody else.
bool Elector::has_leader(Instant now) const {
  return standing_ == Standing::kLeader ? now < safe_until() : now < heard_ + kept_.patience;
}

void Elector::follow(Instant now) {
  standing_ = Standing::kFollower;
  leader_ = Id();
  votes_.clear();
  wait_for_beat(now);
}

void Elector::follow_term(Instant now, Term term) {
  if (term <= kept_.term) return;
  kept_.term = term;
  kept_.vote = Id();
  save();
  if (standing_ != Standing::kFollower) follow(now);
}

// The times differ, so that two hubs seldom stand at once. Our own links may be slower than those
// of the leader, and answers to us need their time.
void Elector::wait_for_beat(Instant now) {
  const Nanoseconds patience = std::max(kept_.patience, patience_);
  stand_due_ = now + patience + rng_.between(0ns, patience);
}

// --- elections

void Elector::send_to_voters(const Ask& ask) {
  caught_up_.clear();
  for (const Member& member : kept_.roster.members) {
    if (member.votes && member.id != self_) send(member.id, ask);
  }
}

void Elector::begin_trial(Instant now) {
  standing_ = Standing::kTrial;
  leader_ = Id();
  is_called_ = false;
  asked_term_ = next_term(now);
  votes_.clear();
  votes_.emplace(self_, crypto::Signature{});
  wait_for_beat(now);
  send_to_voters({asked_term_, true, false});
  count_votes(now);
}

// Who could lead may have an earlier roster, by which it has no vote.
void Elector::show_roster(Instant now) {
  for (const Member& member : kept_.roster.members) {
    if (member.id != self_) send(member.id, kept_.roster);
  }
  stand_due_ = now + kept_.patience * kPatiencePerShow;
}

void Elector::stand(Instant now, bool called) {
  standing_ = Standing::kCandidate;
  leader_ = Id();
  is_called_ = called;
  kept_.term = asked_term_ = next_term(now);
  kept_.vote = self_;
  votes_.clear();
  save();
  wait_for_beat(now);
  send_to_voters({asked_term_, false, called});
}

void Elector::count_votes(Instant now) {
  if (votes_.size() < majority_of(count_voters(kept_.roster.members))) return;
  if (standing_ == Standing::kTrial) return stand(now, false);
  if (standing_ == Standing::kCandidate) lead(now);
}

std::optional<Id> Elector::leader(Instant now) const {
  if (leader_.is_nil() || !has_leader(now)) return std::nullopt;
  return leader_;
}

}  // namespace ginnel::election
