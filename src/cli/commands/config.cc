// config check, get, set and reload. Only reload needs a daemon.
#include <algorithm>

#include "cli/as_owner.h"
#include "cli/daemon.h"
#include "config/config_file.h"
#include "config/edit.h"
#include "config/reload.h"
#include "config/schema.h"
#include "config/show.h"
#include "setup/keys.h"
#include "setup/setup.h"
#include "store/enrollment.h"
#include "store/ephemeral_lock.h"

namespace ginnel::cli {
namespace {

using config::Problem;

doc::Object problem_json(std::string_view path, const Problem& problem) {
  return {{"path", path},
          {"line", problem.position.line},
          {"column", problem.position.column},
          {"code", code_name(problem.code)},
          {"text", problem.text},
          {"suggestion", doc::or_null(problem.suggestion)}};
}

// An ephemeral node can run without a file. Otherwise a missing one suggests the wrong directory.
Result<std::string, Error> read_config_or_empty(const store::StatePaths& paths) {
  std::error_code ignored;
  if (!std::filesystem::exists(paths.config_file, ignored) &&
      !store::check_no_ephemeral_daemon(paths))
    return std::string();
  return config::read_config_text(paths.config_file);
}

Result<config::ConfigFile, Error> load_config(const Context& context, const Arguments& arguments) {
  const auto paths = state_paths(context, arguments);
  const auto text = read_config_or_empty(paths);
  if (!text) return Fail(text.error());
  return config::parse_config_file(paths.config_file, *text, context.get_environment);
}

// Prints one line per problem. With --json, they go into the error document instead.
Outcome report_invalid(Context& context, const Arguments& arguments, const std::string& path,
                       const std::vector<Problem>& problems) {
  Error error = config::as_error(path, problems);
  error.text = arguments.command + ": " + error.text;
  if (!arguments.json) {
    for (const Problem& problem : problems)
      context.err << config::format_problem(path, problem) << "\n";
    return Fail(error);
  }
  doc::CallError details{error};
  for (const Problem& problem : problems)
    details.problems.push_back({doc::encode_request(problem_json(path, problem))});
  context.err << doc::encode_output(doc::ErrorResponse{details}) << "\n";
  return exit_code(error.code);
}

Outcome run_check(Context& context, const Arguments& arguments) {
  const auto file = load_config(context, arguments);
  if (!file) return Fail(file.error());
  const std::string path = file->path.string();
  if (!file->loaded.problems.empty())
    return report_invalid(context, arguments, path, file->loaded.problems);
  if (auto checked = config::check_secret_files(*file); !checked) return Fail(checked.error());
  if (!setup::has_identity(state_paths(context, arguments))) {
    if (auto checked = config::check_new_secret(*file); !checked) return Fail(checked.error());
  }
  return print_result(context, arguments,
                      {{"path", path}, {"ok", true}, {"problems", doc::Raw{"[]"}}},
                      path + ": ok\n");
}

doc::Raw setting_value(const config::Setting& setting) {
  if (setting.toml.empty()) return {};
  if (config::is_secret(setting.path)) return {doc::encode_request(std::string(config::kHidden))};
  const auto parsed = config::parse_toml("x = " + setting.toml + "\n");
  if (!parsed) return {doc::encode_request(setting.toml)};
  const config::Value& value = parsed->fields.at(0).value;
  switch (value.type) {
    case config::ValueType::kInteger: return {doc::encode_request(value.integer)};
    case config::ValueType::kBoolean: return {doc::encode_request(value.boolean)};
    case config::ValueType::kList: {
      std::vector<std::string> out;
      for (const config::Value& item : value.items) out.push_back(item.text);
      return {doc::encode_request(out)};
    }
    default: return {doc::encode_request(value.text)};
  }
}

int print_all_settings(Context& context, const Arguments& arguments,
                       const config::ConfigFile& file) {
  doc::Object values;
  for (const config::Setting& setting : file.loaded.settings)
    values.push_back(
        {setting.path, doc::Object{{"value", setting_value(setting)}, {"origin", setting.origin}}});
  return print_result(context, arguments, {{"path", file.path.string()}, {"values", values}},
                      config::show(file.loaded.settings, {.origin = arguments.has("--origin")}));
}

Error key_error(const std::string& command, const Problem& problem) {
  const std::string suggestion =
      problem.suggestion.empty() ? "" : ", did you mean \"" + problem.suggestion + "\"?";
  return {problem.code, command + ": " + problem.text + suggestion, "ginnel help config"};
}

Outcome run_get(Context& context, const Arguments& arguments) {
  const auto file = load_config(context, arguments);
  if (!file) return Fail(file.error());
  if (!file->loaded.problems.empty())
    return report_invalid(context, arguments, file->path.string(), file->loaded.problems);
  if (arguments.positional.empty()) return print_all_settings(context, arguments, *file);
  const std::string& key = arguments.positional[0];
  const auto& settings = file->loaded.settings;
  const auto found = std::ranges::find(settings, key, &config::Setting::path);
  if (found == settings.end() && config::find_key(key) == nullptr)
    return Fail(key_error("config get", config::unknown_key(key, {})));
  const config::Setting setting =
      found == settings.end() ? config::Setting{key, "", "default"} : *found;
  const std::string origin = arguments.has("--origin") ? "  # " + setting.origin : "";
  return print_result(context, arguments,
                      {{"key", key}, {"value", setting_value(setting)}, {"origin", setting.origin}},
                      config::plain_value(setting) + origin + "\n");
}

// Explains how to apply the change to a running node.
std::string apply_hint(const std::string& before, const std::string& after) {
  config::LoadedConfig running = config::load(before);
  const auto plan = config::apply_reload(running, config::load(after));
  if (!plan.changed.empty()) return "to apply the change, run `ginnel config reload`\n";
  if (plan.restart.empty()) return "";
  return "to apply the change, restart the node: `ginnel down`, `ginnel up`\n";
}

// Rejects values that contradict the node's certificate, since `up` would fail on them.
Result<void, Error> check_certified(const store::StatePaths& paths, const std::string& key,
                                    const std::string& value) {
  const bool is_hub_key = key.starts_with("hub.");
  if (!is_hub_key && key != "node.name" && key != "network.cidr") return {};
  if (!setup::has_identity(paths)) return {};
  const auto store = store::StateStore::open(paths.state);
  if (!store) return Fail(store.error());
  const auto own = store::load_identity(*store);
  if (!own || !*own) return {};
  const store::Enrollment& enrollment = (*own)->enrollment;
  if (is_hub_key && enrollment.role == Role::kPeer)
    return Fail(setup::not_a_hub_error("config set " + key));
  if (key == "network.cidr" && Prefix::parse(value) != enrollment.cidr) {
    return Fail(Error{Errc::kConfigValue,
                      "config set network.cidr: the network uses " + enrollment.cidr.text() +
                          ", which cannot be changed",
                      "the range can only be set when creating a network with `ginnel init`"});
  }
  if (key != "node.name" || enrollment.current_name() == value) return {};
  return Fail(Error{Errc::kConfigValue,
                    "config set node.name: this node is enrolled as " + enrollment.current_name(),
                    "to rename it, run `ginnel nodes set PEER --name NAME`"});
}

// Saves the result of editing `text`, or explains why there is none.
Outcome save_edit(Context& context, const Arguments& arguments, const std::string& text,
                  const std::optional<std::string>& edited) {
  const std::string& key = arguments.positional[0];
  const std::string path = state_paths(context, arguments).config_file.string();
  if (!edited) {
    const auto problems = config::load(text).problems;
    if (!problems.empty()) return report_invalid(context, arguments, path, problems);
    return Fail(
        Error{Errc::kUsage,
              arguments.command + " " + key + ": " + path + " cannot be edited automatically",
              "edit the file manually"});
  }
  const bool changed = *edited != text;
  if (changed) {
    if (auto written = config::write_config_text(path, *edited); !written)
      return Fail(written.error());
  }
  print_result(context, arguments, {{"changed", changed}, {"key", key}, {"path", path}});
  if (connect(context, arguments)) context.err << apply_hint(text, *edited) << std::flush;
  return 0;
}

Outcome assign_setting(Context& context, const Arguments& arguments) {
  const std::string& key = arguments.positional[0];
  const auto literal = config::literal_for(key, arguments.positional[1]);
  if (!literal) return Fail(key_error("config set", literal.error()));
  const auto paths = state_paths(context, arguments);
  const auto allowed = check_certified(paths, key, arguments.positional[1]);
  if (!allowed) return Fail(allowed.error());
  const auto text = read_config_or_empty(paths);
  if (!text) return Fail(text.error());
  return save_edit(context, arguments, *text, config::set_key(*text, key, *literal));
}

Outcome reset_setting(Context& context, const Arguments& arguments) {
  const std::string& key = arguments.positional[0];
  const auto text = read_config_or_empty(state_paths(context, arguments));
  if (!text) return Fail(text.error());
  const auto edited = config::unset_key(*text, key);
  // An unknown key that is in the file can be removed, since that repairs the file.
  if (edited == *text && config::find_key(key) == nullptr)
    return Fail(key_error("config set", config::unknown_key(key, {})));
  return save_edit(context, arguments, *text, edited);
}

Outcome run_set(Context& context, const Arguments& arguments) {
  return arguments.has("--default") ? reset_setting(context, arguments)
                                    : assign_setting(context, arguments);
}

Outcome run_reload(Context& context, const Arguments& arguments) {
  const auto render = [](const doc::Reloaded& result) {
    std::string out;
    for (const std::string& key : result.changed) out += "changed " + key + "\n";
    for (const std::string& key : result.restart) out += "restart required for " + key + "\n";
    return out;
  };
  return show<doc::Reloaded>(context, arguments, {"POST", "/v1/config/reload"}, render);
}

}  // namespace

std::vector<Command> config_commands() {
  return {
      {.name = "config check",
       .summary = "Validate ginnel.toml",
       .examples = {"ginnel config check", "ginnel config check --dir /tmp/a"},
       .exits = {kExitPermission, kExitConfig},
       .run = as_owner<run_check>},
      {.name = "config get",
       .synopsis = "[KEY]",
       .summary = "Print the effective configuration, or one value",
       .examples = {"ginnel config get --origin", "ginnel config get tun.mtu"},
       .groups = {{.title = "Output",
                   .flags = {{.name = "--origin",
                              .description = "show where each value comes from"}}}},
       .exits = {kExitPermission, kExitConfig},
       .run = as_owner<run_get>},
      {.name = "config set",
       .synopsis = "KEY VALUE",
       .summary = "Set a configuration value, preserving comments",
       .examples = {"ginnel config set tun.enable no",
                    "ginnel config set network.hubs a.example.net:7700",
                    "ginnel config set tun.mtu --default"},
       .groups = {{.title = "Value",
                   .flags = {{.name = "--default",
                              .description = "in place of VALUE: remove KEY from the file"}}}},
       .exits = {kExitPermission, kExitConfig},
       .run = as_owner<run_set>,
       .argument_flag = "--default"},
      {.name = "config reload",
       .summary = "Reload the running node's configuration",
       .examples = {"ginnel config reload"},
       .exits = {kExitFailed, kExitNotRunning, kExitPermission, kExitConfig},
       .run = run_reload},
  };
}

}  // namespace ginnel::cli
