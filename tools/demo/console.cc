#include "tools/demo/console.h"

#include <algorithm>
#include <cctype>
#include <filesystem>

namespace ginnel::demo {
namespace {

bool is_shell_safe(char c) {
  return std::isalnum(static_cast<unsigned char>(c)) != 0 ||
         std::string_view("-_./:,=@%+").contains(c);
}

Args with_dir(const DemoNode& node, const Args& args) {
  Args out = {"ginnel", "--dir", node.name};
  out.insert(out.end(), args.begin(), args.end());
  return out;
}

std::string step_name(const Args& args) {
  return args[0] == "ginnel" ? args[0] + " " + args[3] : args[0];
}

}  // namespace

std::string ginnel_path() {
  return std::filesystem::read_symlink("/proc/self/exe").replace_filename("ginnel");
}

std::string shell_quoted(std::string_view arg) {
  if (!arg.empty() && std::ranges::all_of(arg, is_shell_safe)) return std::string(arg);
  std::string out = "'";
  for (const char c : arg) {
    if (c == '\'')
      out += "'\\''";
    else
      out += c;
  }
  return out + "'";
}

void Console::heading(std::string_view text) {
  const bool bold = terminal_.color;
  const std::string line = "== " + std::string(text);
  print("\n" + (bold ? "\x1b[1m" + line + "\x1b[0m" : line));
}

void Console::print(std::string_view text) { terminal_.out << text << "\n" << std::flush; }

void Console::show_command(const Args& args, std::string_view tail, std::string_view source) {
  std::string line = source.empty() ? "$" : "$ " + std::string(source) + " |";
  for (const std::string& arg : args) line += " " + shell_quoted(arg);
  print(line + std::string(tail));
}

Command Console::command(const DemoNode& node, const Args& args) const {
  Command out{args, context_.directory, node.netns, node.etc, "", ""};
  if (args[0] == "ginnel") out.args[0] = ginnel_path();
  return out;
}

Deadline Console::deadline_after(std::chrono::milliseconds timeout) const {
  return {std::chrono::steady_clock::now() + timeout, context_.interrupt_fd};
}

Error Console::report_failure(std::string_view step, const Error& error) {
  if (error.code == Errc::kCancelled) return error;
  print("FAILED: " + std::string(step) + ": " + error.text);
  failures_.emplace_back(step);
  return error;
}

Result<std::string, Error> Console::ginnel(const DemoNode& node, const Args& args) {
  return run_program(node, with_dir(node, args));
}

Result<std::string, Error> Console::run_program(const DemoNode& node, const Args& args) {
  auto process = start_program(node, args);
  if (!process) return Fail(process.error());
  return foreground(*process, step_name(args));
}

Result<Process, Error> Console::start_program(const DemoNode& node, const Args& args) {
  show_command(args, "");
  auto process = Process::start(command(node, args));
  if (!process) return Fail(report_failure(step_name(args), process.error()));
  return process;
}

Result<std::string, Error> Console::foreground(Process& process, std::string_view step) {
  auto exited =
      process.finish(deadline_after(kCommandTimeout), [&](std::string_view line) { print(line); });
  if (!exited) return Fail(report_failure(step, exited.error()));
  if (exited->code == 0) return std::move(exited->output);
  return Fail(report_failure(step, {Errc::kInternal, "exit " + std::to_string(exited->code), ""}));
}

Result<void, Error> Console::ginnel_to_file(const DemoNode& node, const Args& args,
                                            const std::string& file) {
  show_command(with_dir(node, args), " > " + shell_quoted(file));
  Command quiet = command(node, with_dir(node, args));
  quiet.output = context_.directory + "/" + file;
  const auto result = run_quietly(quiet, deadline_after(kCommandTimeout));
  if (!result) return Fail(report_failure("ginnel " + args[0], result.error()));
  return {};
}

Result<std::string, Error> Console::ginnel_with_input(const DemoNode& node, const Args& args,
                                                      std::string_view source,
                                                      const std::string& input) {
  show_command(with_dir(node, args), "", source);
  Command command = this->command(node, with_dir(node, args));
  command.input = input;
  auto process = Process::start(command);
  if (!process) return Fail(report_failure("ginnel " + args[0], process.error()));
  return foreground(*process, "ginnel " + args[0]);
}

Result<Process, Error> Console::background(const DemoNode& node, const Args& args,
                                           const std::string& log) {
  show_command(with_dir(node, args), log.empty() ? " &" : " 2> " + shell_quoted(log) + " &");
  Command command = this->command(node, with_dir(node, args));
  if (!log.empty()) command.output = context_.directory + "/" + log;
  auto process = Process::start(command);
  if (!process) return Fail(report_failure("ginnel " + args[0], process.error()));
  return process;
}

Result<std::string, Error> Console::capture(const DemoNode& node, const Args& args) {
  return run_quietly(command(node, args), deadline_after(kCommandTimeout));
}

}  // namespace ginnel::demo
