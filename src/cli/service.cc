#include "cli/service.h"

#include "io/as_invoker.h"
#include "io/linux/child_process.h"
#include "local_api/http/error_document.h"

namespace ginnel::cli {
namespace {

// The output is the error's text after a failure.
Result<std::string, Error> run_systemctl(std::vector<std::string> arguments) {
  arguments.insert(arguments.begin(), "systemctl");
  auto child = io::ChildProcess::spawn(
      arguments, {.mode = io::ChildProcess::Mode::kCapture, .environment = {}});
  if (!child) return Fail(child.error());
  const std::string output = child->communicate().value_or("");
  if (child->wait().code == 0) return output;
  return Fail(Error{Errc::kInternal, output.substr(0, output.find('\n')),
                    "journalctl -e -u " + arguments.back()});
}

}  // namespace

std::optional<std::string> managing_unit(const Context& context, const store::StatePaths& paths) {
  const io::AsInvoker invoker;
  std::error_code ignored;
  if (!context.root || !std::filesystem::exists("/run/systemd/system", ignored) ||
      !exists(paths.config_file, ignored))
    return std::nullopt;
  std::string unit = "ginnel.service";
  if (paths.state != store::resolve_state_paths({.root = true}).state) {
    const auto directory = canonical(paths.config_file.parent_path(), ignored);
    if (!equivalent(directory.parent_path(), "/var/lib/ginnel-nodes", ignored)) return std::nullopt;
    unit = "ginnel@" + directory.filename().string() + ".service";
  }
  const std::string state =
      run_systemctl({"show", "--property=LoadState,InvocationID", unit}).value_or("");
  const char* invocation = context.get_environment("INVOCATION_ID");
  const bool is_inside = invocation && *invocation && state.find(invocation) != state.npos;
  // A masked or broken unit counts, so that the daemon does not silently run outside its sandbox.
  const bool is_installed =
      state.find("LoadState=") != state.npos && state.find("LoadState=not-found") == state.npos;
  if (is_inside || !is_installed) return std::nullopt;
  return unit;
}

Result<void, Error> control_unit(const std::string& action, const std::string& unit) {
  const io::AsInvoker invoker;
  const auto done = run_systemctl({action, unit});
  if (done) return {};
  // A daemon that fails to start leaves its error as the unit's status.
  const auto status = run_systemctl({"show", "--property=StatusText", "--value", unit});
  return Fail(local_api::parse_error_document(status.value_or("")).value_or(done.error()));
}

}  // namespace ginnel::cli
