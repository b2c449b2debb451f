// dns set, dns show.
#include "cli/admin_call.h"
#include "cli/input.h"
#include "runtime/config/toml_file.h"

namespace ginnel::cli {
namespace {

// The output is valid input for `dns set`.
std::string render_dns(const Json& dns) {
  const std::string target = string_at(dns, "published_in");
  std::string out =
      target.empty()
          ? "# names are not published on this host: no TUN device, or dns.names is off\n"
          : "# names are published in " + target + "\n";
  out += warning_lines(dns, "# ");
  for (const char* section : {"records", "aliases", "split"}) {
    out.append("\n[").append(section).append("]\n");
    // These JSON strings and lists are also TOML.
    for (const auto& entry : child(dns, section).items())
      out += config::toml_string(entry.key()) + " = " + dump(entry.value()) + "\n";
  }
  return out;
}

std::string render_dns_set(const Json& dns) {
  return (bool_at(dns, "changed") ? "DNS settings updated\n" : "DNS settings unchanged\n") +
         warning_lines(dns, "");
}

Outcome run_dns_show(Context& context, const Arguments& arguments) {
  return show(context, arguments, {"GET", "/v1/dns"}, render_dns);
}

Outcome run_dns_set(Context& context, const Arguments& arguments) {
  const auto text = read_input(context, arguments.positional[0]);
  if (!text) return Fail(text.error());
  const Json body = {{"file", arguments.positional[0]}, {"toml", *text}};
  return show_as_admin(context, arguments, "/v1/dns/set", body, render_dns_set);
}

}  // namespace

std::vector<Command> dns_commands() {
  return {
      {.name = "dns set",
       .synopsis = "FILE",
       .summary = "Replace the network's DNS settings (admin)",
       .examples = {"ginnel dns set dns.toml", "ginnel dns set dns.toml --json"},
       .exits = {1, 3, 4, 6, 7},
       .args_min = 1,
       .args_max = 1,
       .run = run_dns_set,
       .notes = "FILE (- for stdin) is TOML with up to three sections: [records], such as printer "
                "= \"10.1.0.9\"; [aliases] for members or records, such as wiki = \"nas\"; and "
                "[split], such as \"corp.example\" = [\"10.1.0.2\"]. Split domains do not work on "
                "hosts without systemd-resolved. An empty file removes all settings."},
      {.name = "dns show",
       .summary = "Show the DNS settings that this node uses",
       .examples = {"ginnel dns show", "ginnel dns show --json"},
       .exits = {1, 3, 4},
       .run = run_dns_show,
       .notes = "Warns about settings that have no effect on this host. The output is valid input "
                "for `ginnel dns set`."},
  };
}

}  // namespace ginnel::cli
