// Generates the reference documentation from the tables behind `ginnel help`.
//
// usage: ginnel-manual man DIRECTORY        manual pages, into DIRECTORY/man1 and DIRECTORY/man5
//        ginnel-manual markdown DIRECTORY   pages of the documentation site
#include <algorithm>
#include <fstream>

#include "cli/help/help.h"

namespace ginnel::cli {
namespace {

// Escapes `text` as literal, newline-terminated roff lines.
std::string escape_roff(std::string_view text) {
  std::string out = "\\&";
  for (const char c : text.substr(0, text.find_last_not_of('\n') + 1)) {
    switch (c) {
      case '\\': out += "\\e"; break;
      case '-': out += "\\-"; break;
      case '\'': out += "\\(aq"; break;
      case '`': out += "\\(ga"; break;
      case '\n': out += "\n\\&"; break;
      default: out += c;
    }
  }
  return out + "\n";
}

std::string verbatim(std::string_view text) { return ".nf\n" + escape_roff(text) + ".fi\n"; }

std::string item(std::string_view term, std::string_view text) {
  return ".TP\n.B\n" + escape_roff(term) + escape_roff(text);
}

std::string page_header(const std::string& name, char section, std::string_view purpose) {
  return ".TH " + name + " " + section +
         " \"\" \"Ginnel " GINNEL_VERSION "\"\n.nh\n.ad l\n.SH NAME\n" + name + " \\- " +
         escape_roff(purpose);
}

std::string page_name(const Command& command) {
  std::string out = std::string("ginnel-").append(command.name);
  std::ranges::replace(out, ' ', '-');
  return out;
}

std::string flag_items(std::string_view title, std::span<const Flag> flags) {
  std::string out = ".SS\n" + escape_roff(title);
  for (const Flag& flag : flags) {
    std::string term = flag.letter == 0 ? "" : std::string{'-', flag.letter, ',', ' '};
    term.append(flag.name).append(" ").append(flag.value);
    std::string text(flag.description);
    if (!flag.default_value.empty()) text.append("; default: ").append(flag.default_value);
    if (!flag.env_var.empty()) text.append("; environment: ").append(flag.env_var);
    out += item(term, text);
  }
  return out;
}

std::string command_page(const Command& command) {
  std::string out = page_header(page_name(command), '1', command.summary);
  out += ".SH SYNOPSIS\n.B ginnel " + escape_roff(command.name) + "[FLAG…] " +
         escape_roff(command.synopsis);
  if (!command.notes.empty()) out += ".SH DESCRIPTION\n" + escape_roff(command.notes);
  out += ".SH OPTIONS\n";
  for (const FlagGroup& group : command.groups) out += flag_items(group.title, group.flags);
  out += flag_items("Global flags", common_flags()) + ".SH EXIT STATUS\n";
  for (const auto& [code, meaning] : exit_codes(command))
    out += item(std::to_string(code), meaning);
  out += ".SH EXAMPLES\n";
  for (const std::string_view example : command.examples) out += verbatim(example);
  return out + ".SH SEE ALSO\n.BR ginnel (1),\n.BR ginnel.toml (5)\n";
}

std::string main_page() {
  std::string out =
      page_header("ginnel", '1', "connect hosts and programs across LANs, clouds and NATs");
  out +=
      ".SH SYNOPSIS\n"
      ".B ginnel\n"
      "COMMAND [FLAG…] [ARG…]\n"
      ".SH COMMANDS\n";
  for (const Command& command : all_commands())
    out += item(page_name(command) + "(1)", command.summary);
  out += ".SH NOTES\n";
  for (const std::string_view topic : topics()) {
    if (topic == "config") continue;
    const std::string text = topic_help(topic);
    const std::size_t title = text.find('\n');
    out += ".SS\n" + escape_roff(text.substr(0, title)) + verbatim(text.substr(title + 1));
  }
  return out + ".SH SEE ALSO\n.BR ginnel.toml (5)\n";
}

std::string config_page() {
  return page_header("ginnel.toml", '5', "Ginnel node configuration file") +
         ".SH DESCRIPTION\n.in 0\n" + verbatim(config_help()) +
         ".SH SEE ALSO\n.BR ginnel (1),\n.BR ginnel\\-config\\-set (1)\n";
}

std::string markdown_section(std::string_view title, const std::string& text) {
  return "\n## " + std::string(title) + "\n\n```text\n" + text + "```\n";
}

std::string cli_markdown() {
  std::string out = "# Command line\n" + markdown_section("Overview", help_on("all").value());
  for (const Command& command : all_commands())
    out += markdown_section("ginnel " + std::string(command.name), command_help(command));
  for (const std::string_view topic : topics()) {
    if (topic != "config")
      out += markdown_section("Topic: " + std::string(topic), topic_help(topic));
  }
  return out;
}

std::string errors_markdown() {
  std::string out = "# Error and reason codes\n";
  for (const std::string_view code : documented_codes())
    out += markdown_section(code, error_help(code));
  return out;
}

bool write_page(const std::string& path, const std::string& text) {
  std::ofstream file(path);
  return !(file << text).flush().fail();
}

bool write_man_pages(const std::string& directory) {
  for (const Command& command : all_commands()) {
    if (!write_page(directory + "/man1/" + page_name(command) + ".1", command_page(command)))
      return false;
  }
  return write_page(directory + "/man5/ginnel.toml.5", config_page()) &&
         write_page(directory + "/man1/ginnel.1", main_page());
}

bool write_markdown_pages(const std::string& directory) {
  return write_page(directory + "/cli.md", cli_markdown()) &&
         write_page(directory + "/errors.md", errors_markdown()) &&
         write_page(directory + "/configuration.md",
                    "# Configuration\n" + markdown_section("ginnel.toml", config_help()));
}

}  // namespace
}  // namespace ginnel::cli

int main(int argc, char** argv) {
  const std::string_view format = argc == 3 ? argv[1] : "";
  if (format == "man") return ginnel::cli::write_man_pages(argv[2]) ? 0 : 1;
  if (format == "markdown") return ginnel::cli::write_markdown_pages(argv[2]) ? 0 : 1;
  return 2;
}
