#include "runtime/engine/state_loader.h"

#include "base/problem_ids.h"
#include "io/file.h"

namespace ginnel::runtime {
namespace {

using node::PolicyLoss;

Error hub_state_error(Error error, const std::string& alternative) {
  error.set_remedy(hints::kRestoreHub, {alternative});
  return error;
}

// Best effort, since the disk may be full. Returns a clause for the operator.
std::string preserve_damaged(const store::Database& database) {
  const std::string copy = database.path().string() + ".damaged";
  std::error_code error;
  io::remove_file(copy);  // MinGW's copy_file() cannot overwrite
  std::filesystem::copy_file(database.path(), copy, error);
  return error ? "" : "; a copy was saved as " + copy;
}

void record_loss(LoadedRecords& out, PolicyLoss loss) {
  if (loss <= node::read_policy_loss(out.state.policy_loss)) return;
  out.state.policy_loss = out.repairs[node::kPolicyLossRecord] = node::write_policy_loss(loss);
}

void discard_election(LoadedRecords& out) {
  out.state.election.clear();
  out.state.election_status = node::RecordStatus::kCorrupt;
  out.repairs["election"].clear();
  out.repairs[node::kElectionStatusRecord] = {static_cast<std::byte>(out.state.election_status)};
}

// The operator creates the marker file to let a hub start once without its database.
Result<void, Error> consume_loss_marker(const std::string& database) {
  const std::string marker = database + ".lost";
  std::error_code ignored;
  if (std::filesystem::remove(marker, ignored)) return {};
  return Fail(hub_state_error({Errc::kFile, database + " was deleted", ""}, "touch " + marker));
}

Result<LoadedRecords, Error> start_without_database(const Error& error, Role role) {
  if (error.code == Errc::kVersion) return Fail(error);
  if (role == Role::kHub) return Fail(hub_state_error(error, "remove the file"));
  LoadedRecords out{.problem = error.text};
  record_loss(out, PolicyLoss::kUnknown);
  return out;
}

Result<LoadedRecords, Error> replace_malformed(const store::Database& database, Role role) {
  auto out =
      start_without_database({Errc::kFile, database.path().string() + " is corrupt", ""}, role);
  if (!out) return out;
  out->problem += " and was ignored" + preserve_damaged(database);
  (void)database.replace(out->repairs);  // the first transaction reports a failing disk
  return out;
}

}  // namespace

Result<LoadedRecords, Error> load_records(const store::Database& database, Role role) {
  auto snapshot = database.snapshot();
  if (!snapshot) return start_without_database(snapshot.error(), role);
  if (snapshot->is_malformed) return replace_malformed(database, role);
  for (std::string& name : node::remove_invalid_records(snapshot->records))
    snapshot->corrupt.push_back(std::move(name));
  LoadedRecords out{.state = node::PersistentState::from_records(std::move(snapshot->records))};
  const std::string path = database.path().string();
  const bool was_deleted = out.state.policy_loss.empty();  // see kPolicyLossRecord
  if (was_deleted) record_loss(out, PolicyLoss::kUnknown);
  for (const std::string& name : snapshot->corrupt) {
    // Without its policy a hub can start, and deny all traffic until that is replaced.
    if (role == Role::kHub && node::withdraws_access(name) && !node::is_policy_row(name)) {
      return Fail(hub_state_error(
          {Errc::kFile, path + ": the record `" + name + "` is corrupt", ""},
          "sqlite3 " + path + " \"DELETE FROM records WHERE name = '" + name + "'\""));
    }
    out.repairs.try_emplace(name);
    if (node::withdraws_access(name)) record_loss(out, PolicyLoss::kUnknown);
    if (name == "election" || name == node::kElectionStatusRecord) discard_election(out);
    if (node::is_policy_row(name)) record_loss(out, PolicyLoss::kRules);
    out.problem += (out.problem.empty() ? path + ": ignoring corrupt records: " : ", ") + name;
  }
  if (!out.problem.empty()) out.problem += preserve_damaged(database);
  if (!was_deleted || role != Role::kHub) return out;
  if (auto accepted = consume_loss_marker(path); !accepted) return Fail(accepted.error());
  if (out.problem.empty())
    out.problem = path + " was deleted; revocations are lost unless another node remembers them";
  return out;
}

}  // namespace ginnel::runtime
