// Writes the manual pages: ginnel(1), a page for each verb, and ginnel.toml(5).
//
// usage: ginnel-manual FOLDER      FOLDER has man1/ and man5/
#include <algorithm>
#include <fstream>

#include "cli/help.h"

namespace ginnel::cli {
namespace {

// Whole lines that roff prints as they are.
std::string text_lines(std::string_view text) {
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

std::string verbatim(std::string_view text) { return ".nf\n" + text_lines(text) + ".fi\n"; }

std::string item(std::string_view term, std::string_view text) {
  return ".TP\n.B\n" + text_lines(term) + text_lines(text);
}

std::string head(const std::string& name, char section, std::string_view purpose) {
  return ".TH " + name + " " + section +
         " \"\" \"Ginnel " GINNEL_VERSION "\"\n.nh\n.ad l\n.SH NAME\n" + name + " \\- " +
         text_lines(purpose);
}

std::string page_name(const Verb& verb) {
  std::string out = std::string("ginnel-").append(verb.name);
  std::ranges::replace(out, ' ', '-');
  return out;
}

std::string flag_items(std::string_view title, std::span<const Flag> flags) {
  std::string out = ".SS\n" + text_lines(title);
  for (const Flag& flag : flags) {
    std::string term = flag.letter == 0 ? "" : std::string{'-', flag.letter, ',', ' '};
    term.append(flag.name).append(" ").append(flag.value);
    std::string text(flag.about);
    if (!flag.fallback.empty()) text.append("; default: ").append(flag.fallback);
    if (!flag.variable.empty()) text.append("; environment: ").append(flag.variable);
    out += item(term, text);
  }
  return out;
}

std::string verb_page(const Verb& verb) {
  std::string out = head(page_name(verb), '1', verb.purpose);
  out += ".SH SYNOPSIS\n.B ginnel " + text_lines(verb.name) + "[FLAG…] " + text_lines(verb.words);
  if (!verb.notes.empty()) out += ".SH DESCRIPTION\n" + text_lines(verb.notes);
  out += ".SH OPTIONS\n";
  for (const FlagGroup& group : verb.groups) out += flag_items(group.title, group.flags);
  out += flag_items("Everywhere", common_flags()) + ".SH EXIT STATUS\n";
  for (const auto& [code, meaning] : exit_codes(verb)) out += item(std::to_string(code), meaning);
  out += ".SH EXAMPLES\n";
  for (const std::string_view example : verb.examples) out += verbatim(example);
  return out + ".SH SEE ALSO\n.BR ginnel (1),\n.BR ginnel.toml (5)\n";
}

std::string main_page() {
  std::string out = head("ginnel", '1', "connect hosts and programs over LANs, clouds and NATs");
  out += ".SH SYNOPSIS\n.B ginnel\nVERB [FLAG…] [WORD…]\n.SH VERBS\n";
  for (const Verb& verb : verbs()) out += item(page_name(verb) + "(1)", verb.purpose);
  out += ".SH NOTES\n";
  for (const std::string_view topic : topics()) {
    if (topic == "config") continue;
    const std::string text = topic_help(topic);
    const std::size_t title = text.find('\n');
    out += ".SS\n" + text_lines(text.substr(0, title)) + verbatim(text.substr(title + 1));
  }
  return out + ".SH SEE ALSO\n.BR ginnel.toml (5)\n";
}

std::string config_page() {
  return head("ginnel.toml", '5', "the configuration of a Ginnel node") +
         ".SH DESCRIPTION\n.in 0\n" + verbatim(config_help()) +
         ".SH SEE ALSO\n.BR ginnel (1),\n.BR ginnel\\-config\\-set (1)\n";
}

bool write_pages(const std::string& folder) {
  const auto write = [&](const std::string& name, const std::string& text) {
    std::ofstream file(folder + name);
    return !(file << text).flush().fail();
  };
  for (const Verb& verb : verbs()) {
    if (!write("/man1/" + page_name(verb) + ".1", verb_page(verb))) return false;
  }
  return write("/man5/ginnel.toml.5", config_page()) && write("/man1/ginnel.1", main_page());
}

}  // namespace
}  // namespace ginnel::cli

int main(int count, char** words) {
  return count == 2 && ginnel::cli::write_pages(words[1]) ? 0 : 1;
}
