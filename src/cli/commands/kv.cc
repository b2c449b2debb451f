// kv get, put, del, ls and request-id.
#include "base/printable.h"
#include "cli/admin_call.h"
#include "cli/attachment.h"
#include "cli/commands/kv_move.h"
#include "cli/document.h"
#include "cli/input.h"
#include "cli/render/table.h"

namespace ginnel::cli {
namespace {

// Polls for the result, so that Ctrl-C can interrupt it.
template <class T>
Result<T, Error> call_store(const Context& context, const Arguments& arguments,
                            const std::function<Future<Result<T, Error>>(Kv, Nanoseconds)>& start) {
  const auto timeout = timeout_flag(arguments);
  if (!timeout) return Fail(timeout.error());
  auto attachment = Attachment::open(context, arguments, Loop::kExternal);
  if (!attachment) return Fail(attachment.error());
  auto call = start(attachment->node().kv(), timeout->value_or(kKvTimeout));
  const auto waited = attachment->poll_until(context.output_fd, [&] { return call.is_ready(); });
  call.cancel();  // ends an interrupted write with kOutcomeUnknown
  auto result = call.get();
  if (waited || result || result.error().code == Errc::kOutcomeUnknown) return result;
  return Fail(waited.error());
}

struct KvRow {
  std::string event;  // in a watch, "put" or "del"
  std::string key;
  std::uint64_t revision = 0;
  doc::Payload data;
  GINNEL_FIELDS((event, omit_empty), key, revision, (data, flatten))
};

KvRow kv_row(const KvEntry& entry) {
  KvRow out{.key = entry.key, .revision = entry.revision};
  if (!entry.deleted) out.data.bytes = entry.text();
  return out;
}

Outcome get_key(Context& context, const Arguments& arguments) {
  const std::string& key = arguments.positional[0];
  const auto entry = call_store<std::optional<KvEntry>>(
      context, arguments,
      [&](Kv kv, Nanoseconds timeout) { return kv.get(key, {.timeout = timeout}); });
  if (!entry) return Fail(entry.error());
  if (!*entry) return Fail(Error{Errc::kUnknownKey, "no such key: " + key, "ginnel kv ls"});
  context.out << sanitize_text(
      context, arguments.json ? doc::encode_output(kv_row(**entry)) + "\n" : (*entry)->text());
  return 0;
}

int print_revision(Context& context, const Arguments& arguments, std::uint64_t revision) {
  const doc::Object document{{"key", arguments.positional[0]}, {"revision", revision}};
  return print_result(context, arguments, document, std::to_string(revision) + "\n");
}

Outcome write_key(Context& context, const Arguments& arguments,
                  const std::optional<std::string>& value) {
  const auto expected = integer_flag(arguments, "--expected-revision", {0, INT64_MAX});
  if (!expected) return Fail(expected.error());
  const auto fence = integer_flag(arguments, "--fence", {1, INT64_MAX});
  if (!fence) return Fail(fence.error());
  const std::string id = arguments.get("--request-id");
  if (arguments.has("--request-id") && id.empty())
    return Fail(usage(arguments.command, "--request-id is empty"));
  const std::string& key = arguments.positional[0];
  const auto revision =
      call_store<std::uint64_t>(context, arguments, [&](Kv kv, Nanoseconds timeout) {
        const KvWriteOptions options{*expected, static_cast<std::uint64_t>(fence->value_or(0)), id,
                                     timeout};
        return value ? kv.put(key, *value, options) : kv.erase(key, options);
      });
  if (!revision) return Fail(revision.error());
  return print_revision(context, arguments, *revision);
}

Result<std::string, Error> new_request_id(const Context& context, const Arguments& arguments) {
  return call_store<std::string>(context, arguments, [](Kv kv, Nanoseconds timeout) {
    return kv.new_request_id({.timeout = timeout});
  });
}

Outcome reset_fence(Context& context, const Arguments& arguments) {
  const auto fence = integer_flag(arguments, "--fence", {1, INT64_MAX});
  if (!fence) return Fail(fence.error());
  const auto id = new_request_id(context, arguments);
  if (!id) return Fail(id.error());
  const auto revision =
      lower_fence(context, arguments, static_cast<std::uint64_t>(fence->value_or(0)), *id);
  if (!revision) return Fail(revision.error());
  return print_revision(context, arguments, *revision);
}

Outcome put_key(Context& context, const Arguments& arguments) {
  if (arguments.has("--reset-fence")) return reset_fence(context, arguments);
  if (arguments.positional[1] != "-") return write_key(context, arguments, arguments.positional[1]);
  const auto value = read_input(context, "-");
  return value ? write_key(context, arguments, *value) : Fail(value.error());
}

Outcome delete_key(Context& context, const Arguments& arguments) {
  return write_key(context, arguments, std::nullopt);
}

Outcome list_prefix(Context& context, const Arguments& arguments) {
  const auto limit = integer_flag(arguments, "--limit", {1, 1'000'000'000});
  if (!limit) return Fail(limit.error());
  const auto list = call_store<KvEntries>(context, arguments, [&](Kv kv, Nanoseconds timeout) {
    return kv.list(
        arguments.first_or_empty(),
        {arguments.get("--after"), static_cast<std::size_t>(limit->value_or(0)), timeout});
  });
  if (!list) return Fail(list.error());
  std::vector<KvRow> rows;
  Table table({"KEY", "BYTES", "REVISION"});
  for (const KvEntry& entry : list->entries) {
    if (arguments.json) rows.push_back(kv_row(entry));
    table.add(
        {printable(entry.key), std::to_string(entry.data.size()), std::to_string(entry.revision)});
  }
  const doc::Object document{{"revision", list->revision}, {"keys", rows}};
  return print_result(context, arguments, document, table.text());
}

Outcome watch_prefix(Context& context, const Arguments& arguments) {
  const auto count = integer_flag(arguments, "--number", {1, 1'000'000'000});
  if (!count) return Fail(count.error());
  auto attachment = Attachment::open(context, arguments, Loop::kExternal);
  if (!attachment) return Fail(attachment.error());
  std::int64_t remaining = count->value_or(-1);
  std::optional<Outcome> outcome;
  const auto print = [&](const KvEntry& entry) {
    if (outcome) return;
    KvRow change = kv_row(entry);
    change.event = entry.deleted ? "del" : "put";
    const std::string line =
        arguments.json ? doc::encode_output(change) : change_text(change.key, change.data);
    if (!print_line(context, arguments, line) || --remaining == 0) outcome = 0;
  };
  const auto report = [&, was_interrupted = false](const Result<void, Error>& status) mutable {
    if (!status && status.error().code != Errc::kUnavailable) {
      outcome = Fail(status.error());
    } else if (std::exchange(was_interrupted, !status) || !status) {
      print_note(context, arguments,
                 status ? "resumed" : "waiting, because " + status.error().text);
    }
  };
  const Subscription subscription =
      attachment->node().kv().watch(arguments.first_or_empty(), print, {.on_status = report});
  if (!subscription.status()) return Fail(subscription.status().error());
  const auto waited =
      attachment->poll_until(context.output_fd, [&] { return outcome.has_value(); });
  return waited ? *outcome : Fail(waited.error());
}

Outcome list_or_watch(Context& context, const Arguments& arguments) {
  if (arguments.has("--watch")) return watch_prefix(context, arguments);
  if (arguments.has("--number")) return Fail(usage("kv ls", "--number requires --watch"));
  return list_prefix(context, arguments);
}

Outcome print_request_id(Context& context, const Arguments& arguments) {
  const auto id = new_request_id(context, arguments);
  if (!id) return Fail(id.error());
  return print_result(context, arguments, {{"request_id", *id}}, *id + "\n");
}

}  // namespace

std::vector<Command> kv_commands() {
  const Flag timeout{.name = "--timeout",
                     .value = "DURATION",
                     .description = "how long to keep trying",
                     .default_value = "10s"};
  const FlagGroup write{
      .title = "Write",
      .flags = {{.name = "--expected-revision",
                 .value = "N",
                 .description = "write only if the key has revision N (0 if absent)"},
                {.name = "--fence",
                 .value = "TOKEN",
                 .description = "fail if a newer fencing token has written the key"},
                {.name = "--request-id",
                 .value = "ID",
                 .description = "apply the same write only once; see `kv request-id`"},
                timeout}};
  return {
      {.name = "kv get",
       .synopsis = "KEY",
       .summary = "Print the value of a key",
       .examples = {"ginnel kv get db/leader", "ginnel kv get db/leader --json"},
       .groups = {{.title = "Read", .flags = {timeout}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitNotFound, kExitUnreachable,
                 kExitInterrupted},
       .run = get_key},
      {.name = "kv put",
       .synopsis = "KEY DATA|-",
       .summary = "Set a key and print its revision",
       .examples = {"ginnel kv put config - < app.toml",
                    "ginnel kv put db/leader web-1 --expected-revision 0"},
       .groups = {write,
                  {.title = "Admin",
                   .flags = {{.name = "--reset-fence",
                              .description = "instead of writing DATA, lower the key's fencing "
                                             "token to that of --fence, or to 0"}}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitUnreachable,
                 kExitOutcomeUnknown},
       .run = put_key,
       .argument_flag = "--reset-fence",
       .conflicts = {{"--reset-fence", "--expected-revision"}, {"--reset-fence", "--request-id"}}},
      {.name = "kv del",
       .synopsis = "KEY",
       .summary = "Delete a key and print the revision",
       .examples = {"ginnel kv del db/leader"},
       .groups = {write},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitNotFound, kExitUnreachable,
                 kExitOutcomeUnknown},
       .run = delete_key},
      {.name = "kv ls",
       .synopsis = "[PREFIX]",
       .summary = "List or watch keys",
       .examples = {"ginnel kv ls jobs/ --limit 10 --json", "ginnel kv ls db/ --watch"},
       .groups =
           {{.title = "Read",
             .flags = {{.name = "--limit", .value = "N", .description = "list at most N keys"},
                       {.name = "--after", .value = "KEY", .description = "start after KEY"},
                       timeout}},
            {.title = "Watch",
             .flags = {{.name = "--watch", .description = "print the values, then their changes"},
                       {.name = "--number",
                        .value = "N",
                        .description = "exit after N lines",
                        .letter = 'n'}}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitUnreachable, kExitInterrupted},
       .run = list_or_watch,
       .conflicts = {{"--watch", "--limit"}, {"--watch", "--after"}, {"--watch", "--timeout"}}},
      {.name = "kv request-id",
       .summary = "Print an id that makes a write safe to repeat",
       .examples = {"ginnel kv request-id"},
       .groups = {{.title = "Read", .flags = {timeout}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitUnreachable, kExitInterrupted},
       .run = print_request_id},
      kv_move_command(),
      kv_restore_command(),
  };
}

}  // namespace ginnel::cli
