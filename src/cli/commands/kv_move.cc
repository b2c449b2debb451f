#include "cli/commands/kv_move.h"

#include "cli/admin_call.h"
#include "io/file.h"
#include "setup/keys.h"

namespace ginnel::cli {
namespace {

// Replaces the store with a new generation. If it is interrupted, the old one keeps its data.
class StoreTransfer {
 public:
  StoreTransfer(Context& context, const Arguments& arguments, AdminClient& admin)
      : context_(context), arguments_(arguments), admin_(admin) {}

  // Checks that the destination responds. Changes nothing.
  Result<void, Error> plan(const std::string& to);
  Result<kv::Response, Error> inspect_source() { return call(source_, kv::Inspect()); }
  // Whether its only hub does not have the source. With etcd, that hub may be misconfigured.
  bool is_lost(const kv::Response& state) const {
    return state.status == kv::Status::kMissing && source_.store.hub;
  }
  Result<void, Error> move();
  Result<void, Error> restore(const kv::Entries& rows, bool stops_source);
  Outcome report();

 private:
  struct Side {
    kv::StoreAddress store;
    std::string name;
    std::string hub{};  // the first that has responded; another might use a different etcd cluster
  };

  Result<kv::Response, Error> call(Side& side, kv::Operation operation);
  Result<kv::Response, Error> require(Side& side, kv::Operation operation);
  Result<void, Error> sign(const char* target);
  Result<kv::Entries, Error> read_source();
  Result<void, Error> load_target(const kv::Entries& rows);
  Result<void, Error> stop_source();
  Error abort(Error cause);

  Context& context_;
  const Arguments& arguments_;
  AdminClient& admin_;
  std::string destination_;  // as given to plan()
  doc::StorePlan plan_;
  Side source_;
  Side target_;
  std::size_t keys_ = 0;
};

kv::Response response_in(const doc::StoreMessage& reply) {
  return kv::parse_response(bytes_of(reply.data.bytes.value_or("")))
      .value_or(kv::failure(kv::Status::kUnavailable, "malformed response"));
}

Error interrupted_transfer_error(Error cause) {
  cause.hint =
      "the store is stopped, and has lost no data; run this command again, or resume the "
      "store where it was with `ginnel kv move`";
  return cause;
}

Result<kv::Response, Error> StoreTransfer::call(Side& side, kv::Operation operation) {
  const ByteVector request = kv::encode(kv::Request{side.store, std::move(operation)});
  const doc::StoreMessage body{.hub = side.hub, .data = {std::string(as_string_view(request))}};
  const auto reply =
      fetch<doc::StoreMessage>(context_, arguments_, post_request("/v1/kv/transfer", body));
  if (!reply)
    return Fail(Error{reply.error().code, side.name + ": " + reply.error().text, reply.error()});
  side.hub = reply->hub;
  return response_in(*reply);
}

Result<kv::Response, Error> StoreTransfer::require(Side& side, kv::Operation operation) {
  auto response = call(side, std::move(operation));
  if (response && !response->ok()) return Fail(kv::to_error(*response));
  return response;
}

Result<void, Error> StoreTransfer::plan(const std::string& to) {
  destination_ = to;
  const doc::StoreMoveRequest request{.to = to, .force = arguments_.has("--force")};
  const auto document = doc::decode_response<doc::StorePlan>(admin_.post("/v1/kv/plan", request));
  if (!document) return Fail(document.error());
  plan_ = *document;
  const auto plan = kv::parse_plan(plan_.plan);
  if (!plan) return Fail(Error{Errc::kVersion, "malformed plan from the daemon", "ginnel version"});
  source_ = {plan->current, plan_.from};
  target_ = {*plan->successor, plan_.to};
  if (const auto state = call(target_, kv::Inspect()); !state) return Fail(state.error());
  return {};
}

Result<void, Error> StoreTransfer::sign(const char* target) {
  if (const auto done = admin_.post(target, plan_); !done) return Fail(done.error());
  return {};
}

Result<kv::Entries, Error> StoreTransfer::read_source() {
  for (kv::Entries out;;) {
    auto page = require(source_, kv::Dump{out.empty() ? "" : out.back().key});
    if (!page) return Fail(page.error());
    if (page->entries.empty()) return out;
    std::ranges::move(page->entries, std::back_inserter(out));
  }
}

Result<void, Error> StoreTransfer::load_target(const kv::Entries& rows) {
  keys_ = 0;
  auto row = rows.begin();
  for (std::uint64_t page = 0;; ++page) {
    kv::Storage::View view;
    for (; row != rows.end() && view.append(*row, kv::kLoadEntriesMax); ++row)
      keys_ += row->key.starts_with(kv::kDataBegin);
    if (const auto done = require(target_, kv::Load{page, view.page}); !done)
      return Fail(done.error());
    if (view.page.empty()) return {};
  }
}

Result<void, Error> StoreTransfer::stop_source() {
  const auto done = require(source_, kv::Stop());
  if (done || (done.error().code == Errc::kLimit && arguments_.has("--force"))) return {};
  Error error = done.error();
  if (error.code == Errc::kLimit)
    error.text += "; it cannot be marked as stopped, so stop its writers and add --force";
  return Fail(std::move(error));
}

Error StoreTransfer::abort(Error cause) {
  if (!sign("/v1/kv/abort")) return interrupted_transfer_error(std::move(cause));
  cause.hint = "the store stays on " + source_.name + "; a partial copy, " +
               kv::storage_name(target_.store) + ", may remain on " + target_.name;
  return cause;
}

// The source is stopped only once it has been copied, so that it can go on after a failure.
Result<void, Error> StoreTransfer::move() {
  if (const auto state = require(source_, kv::Inspect()); !state) return Fail(state.error());
  if (auto done = sign("/v1/kv/stop"); !done) return done;
  const auto rows = read_source();
  auto copied = rows ? load_target(*rows) : Fail(rows.error());
  if (copied) copied = stop_source();
  if (!copied) return Fail(abort(copied.error()));

  // A write that was in flight can have missed the copy.
  const auto final_rows = read_source();
  if (!final_rows) return Fail(interrupted_transfer_error(final_rows.error()));
  if (*final_rows == *rows) return sign("/v1/kv/start");
  const kv::StoreAddress stopped = source_.store;
  if (auto done = plan(destination_); !done) return Fail(interrupted_transfer_error(done.error()));
  if (source_.store != stopped)
    return Fail(Error{Errc::kConflict, "another admin has moved the store", "ginnel status"});
  return restore(*final_rows, false);
}

Result<void, Error> StoreTransfer::restore(const kv::Entries& rows, bool stops_source) {
  if (auto done = sign("/v1/kv/stop"); !done) return done;
  if (auto done = load_target(rows); !done) return Fail(abort(done.error()));
  if (stops_source) {
    if (auto done = stop_source(); !done && !arguments_.has("--force"))
      return Fail(abort(done.error()));
  }
  return sign("/v1/kv/start");
}

Outcome StoreTransfer::report() {
  const std::string previous = kv::storage_name(source_.store);
  const doc::Object document{{"location", target_.name},
                             {"generation", target_.store.generation},
                             {"keys", keys_},
                             {"previous", previous}};
  return print_result(context_, arguments_, document,
                      "generation " + std::to_string(target_.store.generation) + " is on " +
                          target_.name + ", keys: " + std::to_string(keys_) + "\n" + previous +
                          " on " + source_.name + " is no longer used\n");
}

Outcome run_kv_move(Context& context, const Arguments& arguments) {
  AdminClient admin(context, arguments);
  StoreTransfer transfer(context, arguments, admin);
  auto done = transfer.plan(arguments.first_or_empty());
  if (done) done = transfer.move();
  return done ? transfer.report() : Fail(done.error());
}

Result<kv::Entries, Error> read_backup_rows(const std::string& path) {
  auto bytes = io::read_file(path, {.bytes_max = setup::kExportBytesMax, .secret = true});
  if (!bytes) return Fail(bytes.error());
  auto rows = setup::read_exported_store(as_string_view(*bytes));
  crypto::wipe(*bytes);
  return rows;
}

Outcome run_kv_restore(Context& context, const Arguments& arguments) {
  if (arguments.has("--empty") != arguments.positional.empty())
    return Fail(usage("kv restore", "give either a backup file or --empty"));
  auto rows = arguments.has("--empty") ? kv::Entries() : read_backup_rows(arguments.positional[0]);
  if (!rows) return Fail(rows.error());
  AdminClient admin(context, arguments);
  StoreTransfer transfer(context, arguments, admin);
  if (auto done = transfer.plan(arguments.get("--to")); !done) return Fail(done.error());
  const auto state = transfer.inspect_source();
  if (!state && state.error().code != Errc::kUnavailable) return Fail(state.error());
  const bool exists = state && state->ok();
  if (exists && state->has_more && !arguments.has("--yes"))
    return Fail(Error{Errc::kExists, "the current store holds keys, which a restore would discard",
                      "add --yes, or keep them with `ginnel kv move`"});
  if (!exists && !(state && transfer.is_lost(*state)) && !arguments.has("--force"))
    return Fail(Error{
        Errc::kUnavailable,
        "cannot stop the current store: " + (state ? kv::to_error(*state) : state.error()).text,
        "make sure that it is not running, and add --force"});
  const auto done = transfer.restore(*rows, exists);
  return done ? transfer.report() : Fail(done.error());
}

}  // namespace

Result<std::uint64_t, Error> lower_fence(Context& context, const Arguments& arguments,
                                         std::uint64_t fence, const std::string& request_id) {
  const kv::Revision since = kv::RequestId::parse(request_id).value_or(kv::RequestId()).since;
  AdminClient admin(context, arguments);
  const auto request = doc::decode_response<doc::StoreMessage>(admin.post(
      "/v1/kv/reset-fence", doc::FenceResetRequest{arguments.positional[0], fence, since}));
  if (!request) return Fail(request.error());
  const auto reply =
      doc::decode_response<doc::StoreMessage>(admin.post("/v1/kv/transfer", *request));
  if (!reply) return Fail(reply.error());
  const kv::Response response = response_in(*reply);
  if (!response.ok()) return Fail(kv::to_error(response));
  return response.revision;
}

Result<bool, Error> move_empty_store(Context& context, const Arguments& arguments,
                                     AdminClient& admin, const std::set<std::string>& retiring) {
  const auto status = fetch<doc::Status>(context, arguments, {"GET", "/v1/status?limit=0"});
  if (!status) return Fail(status.error());
  for (const doc::Hub& hub : status->hubs) {
    if (hub.state != PeerState::kOnline || retiring.contains(hub.id.text())) continue;
    StoreTransfer transfer(context, arguments, admin);
    if (auto done = transfer.plan(hub.id.text()); !done) return Fail(done.error());
    if (const auto state = transfer.inspect_source(); !state || !state->ok() || state->has_more)
      break;
    if (auto done = transfer.move(); !done) return Fail(done.error());
    print_note(context, arguments, "moved the empty key-value store to " + hub.name);
    return true;
  }
  return false;
}

Command kv_move_command() {
  return {.name = "kv move",
          .synopsis = "[HUB|etcd]",
          .summary = "Move the key-value store to a hub or to etcd",
          .examples = {"ginnel kv move hub-b", "ginnel kv move etcd"},
          .groups = {{.title = "Confirmation",
                      .flags = {{.name = "--force",
                                 .description =
                                     "proceed if the store is full, or no other node is online"}}}},
          .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitNotFound, kExitUnreachable,
                    kExitInterrupted},
          .run = run_kv_move,
          .notes =
              "Needs an admin key. It stops the store, copies it, and starts a new generation, in "
              "which every key has a new revision. Without a destination, the store stays where it "
              "is, which resumes it after an interrupted move."};
}

Command kv_restore_command() {
  return {
      .name = "kv restore",
      .synopsis = "[FILE]",
      .summary = "Replace the key-value store with a backup",
      .examples = {"ginnel kv restore /backup/hub-a",
                   "ginnel kv restore /backup/hub-a --to hub-b --force"},
      .groups = {{.title = "Restore",
                  .flags = {{.name = "--to",
                             .value = "HUB|etcd",
                             .description = "the new location",
                             .default_value = "the current one"},
                            {.name = "--empty", .description = "start without data"},
                            {.name = "--yes",
                             .description = "discard the keys of the current store"},
                            {.name = "--force",
                             .description =
                                 "confirm that the unreachable current store is not running"}}}},
      .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitNotFound, kExitUnreachable,
                kExitInterrupted},
      .run = run_kv_restore,
      .notes =
          "Needs an admin key. FILE comes from `ginnel hub backup` on a hub that served the "
          "store."};
}

}  // namespace ginnel::cli
