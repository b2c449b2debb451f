#include "cli/files/incoming_stream.h"

#include <array>
#include <chrono>
#include <future>

#include "cli/files/file_hash.h"
#include "io/clock.h"
#include "transfer/landing_rules.h"

namespace ginnel::cli {
namespace {

using namespace std::chrono_literals;
using transfer::Kind;
using transfer::Why;

// While a stream is quiet, `recv` checks at this interval whether the stream is still needed.
constexpr Nanoseconds kLookPeriod = 200ms;
// The sender gets a sign of life at this interval, even if the path or the disk is slow. It gives
// up only much later.
constexpr Nanoseconds kAlivePeriod = 1s;
// A sender that is silent for longer loses its stream, so that others can use its place. The time
// is long, because a sender is silent while it hashes its own copy of the bytes that are already
// here.
constexpr Nanoseconds kSilenceMax = 15min;

}  // namespace

void IncomingStream::run() {
  heard_ = io::now();
  while (!over_) {
    const Moved moved = conversation_.move(core_);
    if (conversation_.heard()) heard_ = io::now();
    if (io::now() - heard_ > kSilenceMax) break;
    if (moved == Moved::kEnded) stream_.finish();
    if (moved == Moved::kBroken || moved == Moved::kAlien || moved == Moved::kEnded) break;
    if (!tick()) break;
    while (auto event = over_ ? std::nullopt : core_.poll_event())
      std::visit([&](auto& one) { on(one); }, *event);
    if (moved == Moved::kNothing) stream_.wait(kLookPeriod);
  }
  forget();
  stream_.reset();
}

bool IncomingStream::is_over() {
  const bool replaced = landing_ && inbox_.is_replaced(subject_, {offer_.transfer, number_});
  return inbox_.is_closed() || replaced;
}

void IncomingStream::give_up() { over_ = true; }

void IncomingStream::forget() {
  if (landing_) inbox_.release(subject_, {offer_.transfer, number_});
  landing_.reset();
}

void IncomingStream::refuse(const Refusal& refusal) {
  core_.refuse(refusal);
  forget();
}

bool IncomingStream::tick() {
  if (is_over()) return false;
  const Instant now = io::now();
  if (now - ticked_ < kAlivePeriod) return true;
  ticked_ = now;
  core_.alive();
  return conversation_.move(core_) != Moved::kBroken;
}

bool IncomingStream::may_offer() {
  if (!from_.allowed) {
    refuse({Why::kSender, "its recv does not allow this node"});
  } else if (!inbox_.count_offer(from_.id)) {
    refuse({Why::kDenied, "this recv took " + std::to_string(Inbox::kOffersOfOneMax) +
                              " files of this node, and takes more when it is started again"});
  } else {
    return true;
  }
  return false;
}

void IncomingStream::on(transfer::Receiver::Offered& offered) {
  forget();
  if (inbox_.is_full()) return give_up();
  offer_ = std::move(offered.offer);
  ticked_ = {};  // so that the waiting sender gets a first sign of life soon
  if (!may_offer()) return;
  auto landing = Landing::in(
      inbox_.folder_, offer_,
      {.mask = inbox_.limits_.mask, .replace = inbox_.limits_.replace, .sender = from_.id});
  if (!landing) return refuse(landing.error());
  landing_ = *std::move(landing);
  subject_ = {from_.id, offer_.folder, offer_.tree + "/" + offer_.name};
  inbox_.claim(subject_, {offer_.transfer, number_});
  // The sent folder itself exists by now, at least because of its content, so it is not compared.
  if (offer_.kind != Kind::kFolder && !compare_existing()) return;
  if (offer_.kind != Kind::kFile) return core_.take(0, crypto::Sha256());
  // While we wait for the part, the transfer that holds it may create a file of this name. So we
  // compare a second time.
  if (!wait_for_part() || !compare_existing()) return;
  propose_part();
}

// Compares the offer with what has its name already. The same content is never sent again, and
// never replaced.
bool IncomingStream::compare_existing() {
  const auto existing = landing_->existing();
  if (existing == Landing::Existing::kNothing) return true;
  if (offer_.kind == Kind::kTree && landing_->merges()) return true;
  if (existing == Landing::Existing::kSameSize && !offer_.replace) return compare_content();
  if (landing_->may_replace(existing)) return true;
  landing_->drop_part();
  if (existing == Landing::Existing::kFolder) {
    refuse({Why::kExists, "a folder has this name"});
  } else if (landing_->merges()) {
    refuse({Why::kExists, "it has other content there, and recv runs without --replace"});
  } else if (offer_.replace) {
    refuse({Why::kDenied, "something else has this name, and its recv runs without --replace"});
  } else {
    refuse({Why::kExists, "something else has this name"});
  }
  return false;
}

bool IncomingStream::compare_content() {
  const auto hash = landing_->hash_existing([&] { return tick(); });
  if (is_over()) return give_up(), false;
  landing_->drop_part();
  if (hash) {
    core_.have(hash->digest());
    forget();
  } else {
    refuse({Why::kExists, "the file of this name cannot be read"});
  }
  return false;
}

bool IncomingStream::wait_for_part() {
  for (;;) {
    const auto part = landing_->take_part();
    if (!part) return refuse(part.error()), false;
    if (*part == Landing::Part::kTaken) return true;
    if (!tick()) return give_up(), false;
    stream_.wait(kLookPeriod);
  }
}

void IncomingStream::propose_part() {
  const std::uint64_t size = std::min(landing_->part_size(), offer_.size);
  auto hash = hash_of_file(landing_->part(), size, [&] { return tick(); });
  if (is_over()) return give_up();
  if (auto lack = landing_->lack_of_room_behind(hash ? size : 0)) {
    landing_->drop_part();
    return refuse(*lack);
  }
  // If the part cannot be read, the transfer starts at 0.
  hash ? core_.take(size, *std::move(hash)) : core_.take(0, crypto::Sha256());
}

void IncomingStream::on(transfer::Receiver::Begun& begun) {
  content_.clear();
  if (offer_.kind != Kind::kFile) return;
  if (const auto cut = landing_->cut(begun.offset); !cut) refuse(cut.error());
}

void IncomingStream::on(transfer::Receiver::Content& content) {
  if (offer_.kind != Kind::kFile) {
    content_.insert(content_.end(), content.bytes.begin(), content.bytes.end());
    return core_.wrote();
  }
  const auto wrote = landing_->write(content.bytes);
  wrote ? core_.wrote() : refuse(wrote.error());
}

void IncomingStream::on(transfer::Receiver::Complete& complete) {
  core_.alive();
  (void)conversation_.move(core_);
  const auto landed = this->complete(complete.digest);
  if (!landed) return refuse(landed.error());
  if (!*landed) return give_up();
  if (landing_->merges() && landing_->has_changed())
    inbox_.note_changed(tree_subject(), offer_.transfer);
  core_.done();
  forget();
}

Result<bool, IncomingStream::Refusal> IncomingStream::complete(const crypto::Digest& digest) {
  Result<void, Refusal> done;
  switch (offer_.kind) {
    case Kind::kFile: return name_file(digest);
    case Kind::kLink: done = landing_->make_link(text_of(content_)); break;
    case Kind::kFolder:
      if (!landing_->is_in_tree()) return complete_tree(digest);
      done = landing_->complete_folder(content_);
      break;
    case Kind::kTree: break;
  }
  if (!done) return Fail(done.error());
  return true;
}

// The sent folder to which the current offer belongs.
Inbox::Subject IncomingStream::tree_subject() const {
  const auto names = transfer::folder_names(offer_.tree).value_or(std::vector<std::string>());
  return {from_.id, offer_.folder, "/" + (names.empty() ? offer_.name : names.front())};
}

// If the sender offers a folder again that has arrived already, it has missed the answer.
Result<bool, IncomingStream::Refusal> IncomingStream::complete_tree(const crypto::Digest& digest) {
  if (inbox_.has_landed(subject_, offer_.transfer)) return true;
  if (const auto done = landing_->complete_folder(content_); !done) return Fail(done.error());
  const bool merges = landing_->merges();
  // As for a file: if nothing changed, the folder is not reported a second time.
  if (merges && !inbox_.has_changed(subject_, offer_.transfer)) return true;
  // The disk may have much to write, also for other programs. Meanwhile the sender gets signs of
  // life.
  auto flushed = std::async(std::launch::async, [&] { return landing_->flush_tree(); });
  while (flushed.wait_for(kLookPeriod) != std::future_status::ready) (void)tick();
  if (const auto done = flushed.get(); !done) return Fail(done.error());
  std::uint64_t size = 0;
  const auto rows = transfer::parse_folder_list(content_);
  for (const transfer::FolderRow& row : *rows) size += row.size;
  const ReceivedFile folder{from_.id, landing_->path(), size, digest, true};
  const auto name = [&] { return merges ? Result<void, Refusal>() : landing_->give_tree_name(); };
  auto landed = inbox_.land(name, folder);
  if (landed && *landed) inbox_.note_landed(subject_, offer_.transfer);
  return landed;
}

Result<bool, IncomingStream::Refusal> IncomingStream::name_file(const crypto::Digest& digest) {
  if (const auto flushed = landing_->flush(); !flushed) return Fail(flushed.error());
  if (landing_->is_in_tree()) {
    if (const auto named = landing_->give_name(); !named) return Fail(named.error());
    return true;
  }
  const ReceivedFile file{from_.id, landing_->path(), offer_.size, digest};
  auto landed = inbox_.land([&] { return landing_->give_name(); }, file);
  if (landed || landed.error().why != Why::kExists) return landed;
  // Another program created a file of this name first. If it has the same content, that is a
  // success.
  const bool same_size = landing_->existing() == Landing::Existing::kSameSize;
  const auto hash = same_size ? landing_->hash_existing([&] { return tick(); }) : std::nullopt;
  if (!hash || hash->digest() != digest) return landed;
  landing_->remove_part();
  return true;
}

void IncomingStream::on(transfer::Receiver::Damaged&) {
  landing_->remove_part();
  forget();
}

}  // namespace ginnel::cli
