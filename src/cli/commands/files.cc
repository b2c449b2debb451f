// send, recv.
#include <fcntl.h>
#include <ginnel/node.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <chrono>
#include <filesystem>

#include "api/daemon_client/daemon_client.h"
#include "apps/file_transfer/file_acceptor.h"
#include "apps/file_transfer/node_stream.h"
#include "apps/file_transfer/outgoing_files.h"
#include "apps/file_transfer/send_job.h"
#include "apps/peer_name.h"
#include "base/printable.h"
#include "base/rfc3339.h"
#include "cli/allow_list.h"
#include "cli/daemon.h"
#include "cli/other_networks.h"
#include "cli/render/progress.h"
#include "cli/run.h"
#include "daemon/api/wait_reason.h"
#include "io/clock.h"
#include "io/entropy.h"
#include "io/system_error.h"

namespace ginnel::cli {
namespace {

using namespace std::chrono_literals;

constexpr Nanoseconds kReceiverTimeout = 10s;
constexpr Nanoseconds kDefaultGiveUp = 60s;  // without a response
constexpr std::size_t kFilesMax = 100'000;
constexpr Nanoseconds kRedrawPeriod = 100ms;
constexpr std::size_t kColumnsDefault = 80;
constexpr Nanoseconds kInterruptPeriod = 200ms;
// How long senders get to close their streams after the last file.
constexpr Nanoseconds kLingerPeriod = 5s;
// How long exiting waits for the peer to acknowledge the end of a stream. An interrupted transfer
// resets its stream, and so does not wait.
constexpr Nanoseconds kFinLinger = 5s;

std::string hex(const crypto::Digest& digest) { return to_hex(digest); }

std::size_t terminal_columns() {
  winsize size{};
  const bool known = ::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col > 0;
  return known ? size.ws_col : kColumnsDefault;
}

// ---- send ----

// A single-line progress bar, shown only on a terminal. Leaves one line per completed argument.
class ProgressBar {
 public:
  ProgressBar(Context& context, bool shown) : context_(context), shown_(shown) {}

  void update(const apps::Source& source, std::uint64_t acknowledged) {
    const Instant now = io::now();
    if (!progress_ || path_ != source.path()) progress_.emplace(source.name(), source.size());
    path_ = source.path();
    progress_->update(now, acknowledged);
    if (now - drawn_ >= kRedrawPeriod) draw(now, false);
  }
  void complete(const std::string& name, std::uint64_t size) {
    if (!progress_ || apps::base_name(path_) != name) progress_.emplace(name, size);
    progress_->update(io::now(), size);
    draw(io::now(), true);
    end();
  }
  // Ends the line. Call before printing anything else.
  void end() {
    if (shown_ && width_ > 0) context_.out << "\n" << std::flush;
    width_ = 0;
    drawn_ = {};
    progress_.reset();
  }

 private:
  void draw(Instant now, bool done) {
    if (!shown_) return;
    drawn_ = now;
    std::string line = progress_->line(now, terminal_columns(), done);
    const std::size_t size = line.size();
    if (size < width_) line.append(width_ - size, ' ');
    width_ = size;
    context_.out << "\r" << line << std::flush;
  }

  Context& context_;
  const bool shown_;
  std::optional<Progress> progress_;
  std::string path_;  // current file
  Instant drawn_;
  std::size_t width_ = 0;  // current line, in bytes
};

struct Destination {
  std::string peer;
  std::string directory;  // relative to the receiver's directory
};

// Splits at the first colon, because neither a peer's name nor an Id contains one.
Destination parse_destination(const std::string& arg) {
  const auto colon = arg.find(':');
  if (colon == std::string::npos) return {arg, ""};
  return {arg.substr(0, colon), arg.substr(colon + 1)};
}

void print_sent(Context& context, const Arguments& arguments,
                const apps::SendJob::Delivery& delivery) {
  const Destination to = parse_destination(arguments.positional.back());
  const std::string path = (to.directory.empty() ? "" : to.directory + "/") + delivery.name +
                           (delivery.is_directory ? "/" : "");
  if (arguments.json) {
    doc::Object line{{"to", to.peer},
                     doc::bytes_entry("path", path),
                     {"bytes", delivery.size},
                     {"sha256", hex(delivery.sent.digest)},
                     {"resumed_at", delivery.sent.resumed},
                     {"was_there", delivery.sent.already_present}};
    const apps::SendJob::Counts& counts = delivery.counts;
    if (delivery.is_directory) {
      line.push_back({"files", doc::Object{{"sent", counts.sent},
                                           {"equal", counts.unchanged},
                                           {"refused", counts.rejected},
                                           {"failed", counts.failed}}});
    }
    context.out << doc::encode_output(line) << "\n" << std::flush;
  } else if (!context.terminal) {
    context.out << to.peer << " " << printable(path) << " " << delivery.size << " "
                << hex(delivery.sent.digest) << "\n"
                << std::flush;
  }
}

Result<apps::OutgoingFiles::Options, Error> send_options(Context& context,
                                                         const Arguments& arguments) {
  const auto timeout = duration_flag(arguments, "--timeout");
  if (!timeout) return Fail(timeout.error());
  const auto give_up = duration_flag(arguments, "--give-up");
  if (!give_up) return Fail(give_up.error());
  const Destination to = parse_destination(arguments.positional.back());
  if (to.peer.empty()) return Fail(usage("send", "the last argument must be PEER or PEER:DIR"));
  if (to.directory.size() > file_transfer::kPathBytesMax) {
    return Fail(usage("send", "the directory path is longer than 4096 bytes"));
  }
  const auto key = io::entropy();
  if (!key) return Fail(key.error());
  return apps::OutgoingFiles::Options{.peer = to.peer,
                                      .directory = to.directory,
                                      .replace = arguments.has("--force"),
                                      .transfer = Rng(*key).u64(),
                                      .timeout = timeout->value_or(kReceiverTimeout),
                                      .give_up = give_up->value_or(kDefaultGiveUp),
                                      .interrupted = [&] { return is_interrupted(context); }};
}

// Prints a summary such as "3 sent, 10 unchanged, 1 rejected" if there were several files.
void print_counts(Context& context, const Arguments& arguments, const apps::SendJob& job) {
  const apps::SendJob::Counts& counts = job.counts();
  const std::size_t all = counts.sent + counts.unchanged + counts.rejected + counts.failed;
  if (arguments.json || all < 2) return;
  context.err << "ginnel: send: " << counts.sent << " sent, " << counts.unchanged << " unchanged, "
              << counts.rejected << " rejected";
  if (counts.failed > 0) context.err << ", " << counts.failed << " failed";
  context.err << "\n" << std::flush;
}

// Returns a single failure as is. Multiple failures are printed and summarized.
Outcome outcome_of(Context& context, const Arguments& arguments, const apps::SendJob& job) {
  const auto& failures = job.failures();
  if (failures.empty()) return 0;
  const apps::SendJob::Counts& counts = job.counts();
  const std::size_t failed = counts.rejected + counts.failed;
  if (failed == 1) return Fail(failures.front());
  for (const Error& error : failures) context.err << error_text(error, arguments.json);
  context.err << std::flush;
  return Fail(Error{failures.back().code,
                    "send: " + std::to_string(failed) + " failed, " +
                        std::to_string(counts.sent + counts.unchanged) + " succeeded",
                    "see the errors above"});
}

// Detects `send bob photo.jpg` and suggests the correct argument order.
std::optional<Error> misplaced_peer(const Node& node, const std::vector<std::string>& args) {
  std::error_code ignored;
  const std::string& first = args.front();
  const auto is_peer = [&](const std::string& arg) {
    return node.diagnostics().path(parse_destination(arg).peer).get().has_value();
  };
  if (std::filesystem::exists(first, ignored) || !is_peer(first) || is_peer(args.back()))
    return std::nullopt;
  const std::string files = args.size() == 2 ? args.back() : "FILE…";
  return Error{Errc::kUsage, "send: " + first + " is a peer, which must be the last argument",
               "ginnel send " + files + " " + first};
}

Result<Node, Error> attach_for_files(const Context& context, const Arguments& arguments) {
  auto backend = api::DaemonClient::attach(control_socket_path(context, arguments), Loop::kManaged,
                                           kFinLinger);
  if (!backend) return Fail(backend.error());
  return Node(*std::move(backend));
}

Outcome run_send(Context& context, const Arguments& arguments) {
  auto options = send_options(context, arguments);
  if (!options) return Fail(options.error());
  auto node = attach_for_files(context, arguments);
  if (!node) return Fail(node.error());
  if (auto error = misplaced_peer(*node, arguments.positional)) return Fail(*std::move(error));
  if (const auto checked = check_domain(context, arguments, options->peer); !checked)
    return Fail(checked.error());
  const apps::OpenStream open = [&, peer = options->peer,
                                 interrupted = options->interrupted](Nanoseconds limit) {
    return apps::NodeStream::open(*node, peer, file_transfer::kChannel, limit, interrupted);
  };
  ProgressBar bar(context, context.terminal && !arguments.json);
  if (!arguments.json) {
    options->on_wait = [&](const std::string& reason, Nanoseconds remaining) {
      bar.end();
      print_note(context, arguments, daemon::waiting_text(reason, remaining));
    };
  }
  apps::OutgoingFiles files(
      open, *std::move(options),
      [&](const apps::Source& source, std::uint64_t bytes) { bar.update(source, bytes); });
  apps::SendJob job(files, [&](const apps::SendJob::Delivery& delivery) {
    bar.complete(delivery.name, delivery.size);
    print_sent(context, arguments, delivery);
  });
  for (std::size_t i = 0; i + 1 < arguments.positional.size(); ++i)
    job.send(arguments.positional[i]);
  job.finish();
  files.finish();
  bar.end();
  print_counts(context, arguments, job);
  return outcome_of(context, arguments, job);
}

// ---- recv ----

Result<io::Fd, Error> open_inbox(const std::string& dir, unsigned mask) {
  // Use the user's umask; our own would make the directory private.
  const mode_t before = ::umask(static_cast<mode_t>(mask));
  std::error_code error;
  std::filesystem::create_directories(dir, error);
  ::umask(before);
  io::Fd out(::open(dir.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!out) return Fail(io::system_error(errno, Errc::kFile, "recv " + dir));
  if (::faccessat(out.get(), ".", W_OK, AT_EACCESS) != 0)
    return Fail(io::system_error(errno, Errc::kFile, "recv " + dir));
  return out;
}

std::string received_text(const apps::ReceivedFile& file, const std::string& name,
                          const std::string& path, bool json) {
  if (!json) {
    return name + " " + printable(path) + " " + std::to_string(file.size) + " " + hex(file.digest);
  }
  return doc::encode_output(doc::Object{{"at", io::wall()},
                                        {"from", doc::Object{{"id", file.from}, {"name", name}}},
                                        doc::bytes_entry("path", path),
                                        {"bytes", file.size},
                                        {"sha256", hex(file.digest)}});
}

Outcome run_recv(Context& context, const Arguments& arguments) {
  const auto count = integer_flag(arguments, "--number", {1, 1'000'000'000});
  if (!count) return Fail(count.error());
  auto node = attach_for_files(context, arguments);
  if (!node) return Fail(node.error());
  const auto allow = allowed_peers(context, arguments);
  if (!allow) return Fail(allow.error());
  const std::filesystem::path dir = arguments.positional.empty() ? "." : arguments.positional[0];
  auto directory = open_inbox(dir.string(), context.file_mask);
  if (!directory) return Fail(directory.error());
  apps::Inbox inbox(*std::move(directory),
                    {.mask = context.file_mask,
                     .files_max = static_cast<std::uint64_t>(count->value_or(INT64_MAX)),
                     .replace = arguments.has("--replace")},
                    [&](const apps::ReceivedFile& file) {
                      const std::string end = file.is_directory ? "/" : "";
                      const std::string path = (dir / file.path).lexically_normal().string() + end;
                      context.out << received_text(file, apps::peer_name(*node, file.from), path,
                                                   arguments.json)
                                  << "\n"
                                  << std::flush;
                      return static_cast<bool>(context.out);
                    });
  warn_if_served(context, arguments, std::string(file_transfer::kChannel), "files");
  apps::AllowedIds allowed(*allow, *node);
  apps::FileAcceptor acceptor(*node, inbox, [&](const Id& peer) { return allowed.contains(peer); });
  bool interrupted = false;
  while (!interrupted && !inbox.wait_full(kInterruptPeriod)) {
    acceptor.sweep();
    interrupted = is_interrupted(context);
  }
  inbox.close(interrupted ? Nanoseconds{} : kLingerPeriod);
  if (interrupted) return Fail(interrupted_error());
  if (!context.out) return Fail(Error{Errc::kFile, "recv: standard output is closed", ""});
  return 0;
}

}  // namespace

std::vector<Command> file_commands() {
  return {
      {.name = "send",
       .synopsis = "FILE… PEER[:DIR]",
       .summary = "Send files and directories to a peer running `ginnel recv`",
       .examples = {"ginnel send photo.jpg bob", "ginnel send project/ *.log bob:logs/today",
                    "ginnel send --force -- -odd-name bob"},
       .groups = {{.title = "Send",
                   .flags = {{.name = "--force",
                              .description =
                                  "overwrite files that differ, if the receiver allows it"},
                             {.name = "--timeout",
                              .value = "S",
                              .description = "wait up to S seconds for a receiver",
                              .default_value = "10"},
                             {.name = "--give-up",
                              .value = "S",
                              .description = "fail if the receiver is unreachable for S seconds",
                              .default_value = "60"}}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitNotFound, kExitUnreachable,
                 kExitInterrupted},
       .args_limit = kFilesMax,
       .run = run_send},
      {.name = "recv",
       .synopsis = "[DIR]",
       .summary = "Receive files and directories from peers",
       .examples = {"ginnel recv", "ginnel recv inbox --allow alice", "ginnel recv -n 1 --json"},
       .groups =
           {{.title = "Receive",
             .flags = {{.name = "--number",
                        .value = "N",
                        .description = "exit after N files or directories",
                        .default_value = "until interrupted",
                        .letter = 'n'},
                       kAllowFlag,
                       {.name = "--replace",
                        .description =
                            "allow `send --force` and resent directories to overwrite files"}}}},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitInterrupted},
       .run = run_recv},
  };
}

}  // namespace ginnel::cli
