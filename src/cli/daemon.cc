#include "cli/daemon.h"

#include <algorithm>
#include <charconv>
#include <chrono>

#include "base/printable.h"
#include "io/clock.h"
#include "runtime/config/values.h"

namespace ginnel::cli {

Result<control_api::Client, Error> connect(const Context& context, const Arguments& arguments) {
  auto client = control_api::Client::connect(socket_of(context, arguments));
  if (!client) return client;
  client->set_interrupt_fd(context.interrupt_fd);
  client->on_missed([&](std::size_t lines) {
    if (arguments.json) {
      context.out << control_api::missed_document(lines) << "\n" << std::flush;
    } else {
      context.err << "ginnel: " << arguments.verb << ": " << lines
                  << " lines are missing here: they came while this command did not read\n"
                  << std::flush;
    }
  });
  // Scripts know how long they wait, and expect only one document.
  if (arguments.json) return client;
  client->on_note([&, said = std::string()](std::string_view note) mutable {
    if (std::exchange(said, note) == note) return;
    context.err << "ginnel: " << arguments.verb << ": " << ginnel::printable(note) << "\n"
                << std::flush;
  });
  return client;
}

Result<std::string, Error> ask(const Context& context, const Arguments& arguments,
                               const control_api::Query& query) {
  auto client = connect(context, arguments);
  if (!client) return Fail(client.error());
  return client->call(query);
}

bool wait_for_arrival(const Context& context, const Arguments& arguments) {
  constexpr double kYoungSeconds = 10;
  const auto is_online = [](const Json& hub) { return text_at(hub, "state") == "online"; };
  const auto answer = ask(context, arguments, {"GET", "/v1/status"});
  const Json status = answer ? parse_document(*answer) : Json();
  const Json &self = child(status, "self"), &hubs = child(status, "hubs");
  const double left = kYoungSeconds - number_at(self, "uptime").value_or(kYoungSeconds);
  const bool is_arriving = left > 0 && text_at(self, "role") != "hub" && !hubs.empty() &&
                           std::ranges::none_of(hubs, is_online);
  const std::string body = dump({{"for", "online"}, {"timeout", left}});
  return is_arriving && ask(context, arguments, {"POST", "/v1/wait", body});
}

Result<void, Error> follow(control_api::Client& client, const control_api::Query& query,
                           const std::function<bool(std::string_view)>& on_line) {
  bool goes_on = true;
  auto done = client.stream(query, [&](std::string_view line) { return goes_on = on_line(line); });
  if (done && goes_on) return Fail(Error{Errc::kNotRunning, "the daemon ended", "ginnel up"});
  return done;
}

Kind kind_of(control_api::Client& client) {
  const auto answer = client.call({"GET", "/v1/kind"});
  const bool gossip = answer && text_at(parse_document(*answer), "kind") == "gossip";
  return gossip ? Kind::kGossip : Kind::kNode;
}

void warn_if_served(Context& context, const Arguments& arguments, const std::string& channel,
                    std::string_view what) {
  if (arguments.json) return;
  const auto answer = ask(context, arguments, {"POST", "/v1/served", dump({{"channel", channel}})});
  if (!answer || !flag_at(parse_document(*answer), "served")) return;
  context.err << "ginnel: " << arguments.verb << ": another `ginnel " << arguments.verb
              << "` of this node takes " << what << "; this one does once that has ended\n"
              << std::flush;
}

namespace {

void make_printable(Json& value) {
  if (value.is_string()) {
    value = ginnel::printable(value.get_ref<const std::string&>());
  } else if (value.is_object()) {
    Json out = Json::object();  // keys can be text of others, too: names of tags
    for (auto& [key, entry] : value.items()) {
      make_printable(entry);
      out[ginnel::printable(key)] = std::move(entry);
    }
    value = std::move(out);
  } else if (value.is_array()) {
    for (Json& entry : value) make_printable(entry);
  }
}

}  // namespace

Json for_people(const Context& context, Json document) {
  if (!context.terminal) return document;
  make_printable(document);
  return document;
}

std::string text_for_people(const Context& context, std::string_view text) {
  return context.terminal ? ginnel::printable(text, Newlines::kKept) : std::string(text);
}

bool print_line(Context& context, const Arguments& arguments, std::string_view document,
                const std::function<std::string(const Json&)>& render) {
  const std::string line =
      arguments.json ? std::string(document) : render(parse_document(document));
  context.out << (context.terminal ? ginnel::printable(line) : line) << "\n" << std::flush;
  return static_cast<bool>(context.out);
}

Outcome show(Context& context, const Arguments& arguments, const control_api::Query& query,
             const std::function<std::string(const Json&)>& render) {
  const auto answer = ask(context, arguments, query);
  if (!answer) return Fail(answer.error());
  if (arguments.json) {
    context.out << text_for_people(context, *answer) << "\n";
  } else {
    context.out << render(for_people(context, parse_document(*answer)));
  }
  return 0;
}

Style style_of(const Context& context) { return {context.terminal, context.colour, io::wall()}; }

Result<std::optional<double>, Error> seconds_of(const Arguments& arguments, std::string_view flag,
                                                std::string_view verb) {
  if (!arguments.has(flag)) return std::optional<double>();
  const std::string text = arguments.get(flag);
  const auto duration = config::parse_seconds(text);
  if (duration) return std::optional(std::chrono::duration<double>(*duration).count());
  return Fail(Error{Errc::kUsage,
                    std::string(flag) + " " + text + ": must be seconds or a duration such as 10s",
                    "ginnel " + std::string(verb) + " --help"});
}

Result<std::optional<std::int64_t>, Error> number_of(const Arguments& arguments,
                                                     std::string_view flag, const Bounds& bounds) {
  if (!arguments.has(flag)) return std::optional<std::int64_t>();
  const std::string text = arguments.get(flag);
  std::int64_t value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  const bool whole = error == std::errc{} && end == text.data() + text.size();
  if (whole && value >= bounds.low && value <= bounds.high) return std::optional(value);
  return Fail(Error{Errc::kUsage,
                    std::string(flag) + " " + text + ": must be a whole number from " +
                        std::to_string(bounds.low) + " to " + std::to_string(bounds.high),
                    "ginnel help"});
}

}  // namespace ginnel::cli
