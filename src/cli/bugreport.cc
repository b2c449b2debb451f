// Collects the output of read-only commands into a local archive.
#include "cli/bugreport.h"

#include <sys/utsname.h>

#include <algorithm>
#include <ctime>
#include <filesystem>
#include <sstream>

#include "base/bytes.h"
#include "cli/daemon.h"
#include "cli/document.h"
#include "cli/run.h"
#include "cli/tar.h"
#include "io/clock.h"
#include "io/file.h"

namespace ginnel::cli {
namespace {

constexpr std::string_view kTokenPrefix = "ginnel1-";
constexpr std::string_view kHiddenText = "(hidden)";
// 32 bytes in base64: 43 digits and the padding.
constexpr std::size_t kKeyDigits = 43;

bool is_base64(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '+' ||
         c == '/';
}
bool is_token_char(char c) { return is_base64(c) || c == '-' || c == '_' || c == '='; }

// A read-only command and the file that receives its output.
struct ReportSection {
  std::string_view file;
  std::vector<std::string> args;
};
std::vector<ReportSection> report_sections() {
  return {
      {"version.json", {"version", "--json"}},
      {"doctor.txt", {"doctor"}},
      {"doctor.json", {"doctor", "--json"}},
      {"netcheck.json", {"netcheck", "--json"}},
      {"status.json", {"status", "--json"}},
      {"status.txt", {"status"}},
      {"events.txt", {"events"}},
      {"log.txt", {"log"}},
      {"config.toml", {"config", "get", "--origin"}},
  };
}

// Returns the command's stdout followed by its stderr.
std::string capture_output(const Context& context, const Arguments& arguments,
                           const ReportSection& section) {
  std::istringstream in;
  std::ostringstream out;
  std::ostringstream err;
  Context captured{in, out, err};
  captured.root = context.root;
  captured.get_environment = context.get_environment;
  captured.interrupt_fd = context.interrupt_fd;
  std::vector<std::string> args = section.args;
  if (!arguments.dir.empty()) args.insert(args.begin(), {"--dir", arguments.dir});
  run(captured, args);
  return out.str() + err.str();
}

std::string system_text() {
  utsname name{};
  ::uname(&name);
  return std::string(name.sysname) + " " + name.release + " " + name.machine + "\n" + name.version +
         "\n";
}

std::string default_name(std::int64_t now) {
  const auto seconds = static_cast<std::time_t>(now);
  std::tm utc{};
  gmtime_r(&seconds, &utc);
  char text[64];
  std::strftime(text, sizeof text, "ginnel-bugreport-%Y%m%d-%H%M%S.tar", &utc);
  return text;
}

Outcome run_bugreport(Context& context, const Arguments& arguments) {
  const std::int64_t now = (io::wall() - Wall{}) / 1s;
  const std::string path =
      arguments.has("--output") ? arguments.get("--output") : default_name(now);
  std::error_code ignored;
  if (std::filesystem::exists(path, ignored))
    return Fail(Error{Errc::kExists, "bugreport: " + path + " already exists",
                      "choose another file with -o"});
  std::vector<TarMember> members = {{"system.txt", system_text()}};
  for (const ReportSection& section : report_sections())
    members.push_back(
        {std::string(section.file), redacted(capture_output(context, arguments, section))});
  const std::string archive = make_tar(members, now);
  if (auto written = io::write_file(path, bytes_of(archive), {.mode = 0600}); !written)
    return Fail(written.error());
  context.err << "Keys and tokens are redacted; names and addresses are not. Nothing was uploaded. "
                 "Review the archive before sharing it.\n";
  return print_result(context, arguments, {{"path", path}}, path + "\n");
}

}  // namespace

std::string redacted(std::string_view text) {
  std::string out;
  for (std::size_t pos = 0; pos < text.size();) {
    std::size_t end = pos;
    if (text.substr(pos).starts_with(kTokenPrefix)) {
      while (end < text.size() && is_token_char(text[end])) ++end;
      out += kHiddenText;
      pos = end;
      continue;
    }
    while (end < text.size() && is_base64(text[end])) ++end;
    const bool is_key = end - pos == kKeyDigits && end < text.size() && text[end] == '=';
    if (is_key) {
      out += kHiddenText;
      pos = end + 1;
    } else {
      end = std::max(end, pos + 1);
      out += text.substr(pos, end - pos);
      pos = end;
    }
  }
  return out;
}

std::vector<Command> bugreport_commands() {
  return {{.name = "bugreport",
           .summary = "Collect diagnostics for a bug report into a local archive",
           .examples = {"ginnel bugreport", "sudo ginnel bugreport -o report.tar"},
           .groups = {{.title = "Report",
                       .flags = {{.name = "--output",
                                  .value = "FILE",
                                  .description = "archive to write",
                                  .default_value = "ginnel-bugreport-TIME.tar",
                                  .letter = 'o'}}}},
           .exits = {kExitFailed, kExitPermission},
           .run = run_bugreport}};
}

}  // namespace ginnel::cli
