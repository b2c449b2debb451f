// `join`: redeems a token at a hub, which issues the certificate. Also removes a network from the
// folder.
#include <algorithm>

#include "base/causes.h"
#include "crypto/sign.h"
#include "io/file.h"
#include "proto/control/chain.h"
#include "runtime/config/edit.h"
#include "runtime/config_file.h"
#include "runtime/hub_sources.h"
#include "runtime/redeem.h"
#include "runtime/setup/join_attempt.h"

namespace ginnel::runtime {
namespace {

using identity::Identity;
using identity::Places;

Error token_error(control::TokenError error) {
  const std::string fix = "make a new one on a hub: ginnel invite";
  switch (error) {
    case control::TokenError::kMalformed:
      return {Errc::kTokenMalformed, "join: this text is no token", fix};
    case control::TokenError::kVersion:
      return {Errc::kTokenMalformed, "join: the token is of a newer version", "update ginnel here"};
    case control::TokenError::kChecksum:
      return {Errc::kTokenMalformed, "join: the token is cut short or mistyped", fix};
  }
  return {Errc::kTokenMalformed, "join: this text is no token", fix};
}

Result<control::Token, Error> read_token(const JoinOptions& options) {
  if (!options.token) return Fail(options.token.error());
  auto token = control::parse_token(*options.token);
  if (!token) return Fail(token_error(token.error()));
  return std::move(*token);
}

Result<void, Error> check_role(const control::Token& token, const JoinOptions& options) {
  if ((token.role == Role::kHub) == options.hub) return {};
  const char* text =
      options.hub ? "join --hub: the token is for a peer" : "join: the token is for a hub";
  const char* fix = options.hub ? "make one for a hub: `ginnel invite --hub` on a hub"
                                : "add --hub, --listen, --public";
  return Fail(Error{Errc::kTokenInvalid, text, fix});
}

Result<void, Error> check_config(const NodeFolder& before, const JoinOptions& options) {
  const std::string file = options.places.config_file.string();
  if (before.secret_network) {
    return Fail(
        Error{Errc::kSharedSecret,
              "join: " + file + " names a network.secret_file, and that network has no tokens",
              "ginnel init --name N makes the node; or take the line out"});
  }
  if (before.config.hub && !options.hub) {
    return Fail(Error{Errc::kUsage, "join: " + file + " has [hub], which makes a hub",
                      "take the section out, or join with --hub"});
  }
  return {};
}

// The keys of an earlier join that did not finish. With them a join can be repeated. nullopt: there
// are none.
std::optional<identity::JoinKeys> earlier_keys(const Places& places) {
  std::error_code ignored;
  if (!std::filesystem::exists(places.state, ignored)) return std::nullopt;
  const auto store = identity::StateStore::open(places.state);
  return store ? identity::load_join_keys(*store) : std::nullopt;
}

// If a hub has accepted us and its answer was lost, it gives the same answer again to the same
// keys.
bool may_have_been_let_in(const Error& error) {
  return error.code == Errc::kHubUnreachable || error.code == Errc::kTimeout ||
         error.code == Errc::kDenied || error.code == Errc::kClock;
}

Result<Identity, Error> new_identity(const control::Token& token, const Places& places) {
  auto rng = kernel_rng();
  if (!rng) return Fail(rng.error());
  Identity out;
  auto begun = earlier_keys(places);
  out.identity = begun ? std::move(begun->identity) : crypto::IdentitySecret::generate(*rng);
  out.session = begun ? std::move(begun->session) : crypto::SessionSecret::generate(*rng);
  out.enrolment.role = token.role;
  out.enrolment.network = token.network;
  return out;
}

std::string list_literal(const std::vector<std::string>& texts) {
  std::string out;
  for (const std::string& text : texts)
    out += (out.empty() ? "" : ", ") + config::toml_string(text);
  return "[" + out + "]";
}

// The text of ginnel.toml after the join. Errors: kConfigSyntax.
Result<std::string, Error> config_after(const NodeFolder& before,
                                        const identity::Enrolment& enrolment,
                                        const JoinOptions& options) {
  auto entries = common_entries(before, enrolment.name, options.listen, options.public_at);
  if (const auto hubs = hubs_after_join(before.config.network.hubs, enrolment.hubs))
    entries.push_back({"network.hubs", list_literal(*hubs)});
  if (options.no_tun) entries.push_back(text_entry("tun.enable", "no"));
  auto text = with_entries(before.text, entries, options.places);
  if (!text) return text;
  return with_hub_section(*text, options.hub);
}

// Asks the hubs, and notes in the enrolment what they say.
Result<void, Error> redeem(const control::Token& token, const JoinOptions& options,
                           const config::Config& config, Identity& identity) {
  auto& enrolment = identity.enrolment;
  RedeemRequest request{token, identity.identity, identity.session, enrolment.name,
                        {},    options.timeout,   options.say};
  if (!options.public_at.empty()) request.own_endpoints.push_back(options.public_at);
  if (config.link.tcp) request.tcp.emplace(config.network.proxy, std::getenv);
  auto redeemed = redeem_token(request);
  if (!redeemed) return Fail(redeemed.error());
  // A token may fix the name.
  if (const auto chain = control::parse_chain(redeemed->chain)) enrolment.name = chain->leaf.name;
  enrolment.chain = std::move(redeemed->chain);
  enrolment.network_name = redeemed->network_name;
  enrolment.cidr = redeemed->cidr;
  enrolment.hubs = std::move(redeemed->hubs);
  if (!redeemed->network_key) return {};
  identity.network_key = std::move(redeemed->network_key);
  if (options.say) {
    options.say(
        "this hub gets the network key: guard its disk like the network itself, and give "
        "no copy of " +
        (options.places.state / "network.key").string() + " away");
  }
  return {};
}

// The hubs as the token names them.
std::vector<control::HubEntry> hubs_of(const control::Token& token) {
  std::vector<control::HubEntry> out;
  for (const control::TokenHub& hub : token.hubs) out.push_back({hub.session, "", hub.endpoints});
  return out;
}

// The folder cannot be written although it could be before. The keys are in it.
Error let_in_but(Error error) {
  error.hint = "mend that, then repeat this join: a hub has let the node in, and knows its keys";
  return error;
}

Result<NodeSummary, Error> join_first(const NodeFolder& before, const control::Token& token,
                                      const JoinOptions& options) {
  auto identity = new_identity(token, options.places);
  if (!identity) return Fail(identity.error());
  auto name = name_for(options.name, before.config);
  if (!name) return Fail(name.error());
  identity->enrolment.name = *std::move(name);
  identity->enrolment.hubs = hubs_of(token);
  const auto expected = config_after(before, identity->enrolment, options);
  if (!expected) return Fail(expected.error());
  const auto attempt = JoinAttempt::begin(options.places, *identity, before, *expected);
  if (!attempt) return Fail(attempt.error());
  if (const auto redeemed = redeem(token, options, before.config, *identity); !redeemed) {
    const Error& error = redeemed.error();
    if (error.code == Errc::kRevoked)
      attempt->undo_with_earlier_keys();
    else if (!may_have_been_let_in(error))
      attempt->undo();
    return Fail(error);
  }
  auto text = config_after(before, identity->enrolment, options);
  if (!text) return Fail(let_in_but(text.error()));
  if (before.identity) {
    const auto store = identity::StateStore::open(options.places.state);
    const auto erased = store ? identity::erase_replaced(*store) : Fail(store.error());
    if (!erased) return Fail(let_in_but(erased.error()));
  }
  auto written = write_folder(options.places, *identity, *text);
  if (!written) return Fail(let_in_but(written.error()));
  const bool is_second = options.hub && identity->enrolment.hubs.size() == 1;
  if (is_second && options.say) options.say(two_hubs_alone().text + ": " + two_hubs_alone().hint);
  return written;
}

// Why a member's join changed nothing.
std::string because(const Error& error) {
  std::string_view text = error.text;
  constexpr std::string_view kVerb = "join: ";
  return ": " + std::string(text.substr(text.starts_with(kVerb) ? kVerb.size() : 0));
}

void say_unchanged(const JoinOptions& options, const std::string& why) {
  if (options.say) options.say("this node is a member already, and nothing changes" + why);
}

// A start script repeats its join at each boot, when its token is long void. So a member stays one
// whatever happened to the token. But a new token may tell it where its hubs are now.
Result<NodeSummary, Error> join_again(NodeFolder& before, const control::Token& token,
                                      const JoinOptions& options) {
  Identity& identity = *before.identity;
  if (identity.enrolment.network != token.network || identity.enrolment.role != token.role) {
    return Fail(
        Error{Errc::kWrongNetwork,
              "join: " + options.places.state.string() + " holds the identity of another network",
              "choose another folder with --dir, or ginnel leave --forget"});
  }
  NodeSummary unchanged = summary_of(identity);
  if (options.running) {
    say_unchanged(options, "");
    return unchanged;
  }
  if (const auto redeemed = redeem(token, options, before.config, identity); !redeemed) {
    const Errc code = redeemed.error().code;
    if (code == Errc::kRevoked || code == Errc::kNameTaken) return Fail(redeemed.error());
    say_unchanged(options, because(redeemed.error()));
    return unchanged;
  }
  auto text = config_after(before, identity.enrolment, options);
  if (!text) return Fail(text.error());
  auto written = write_folder(options.places, identity, *text);
  if (*text != before.text) return written;
  if (!written) {
    say_unchanged(options, because(written.error()));
    return unchanged;
  }
  if (options.say) options.say("this node is a member already; its certificate is new");
  return written;
}

}  // namespace

Result<NodeSummary, Error> join_node(const JoinOptions& options) {
  auto before = read_folder(options.places);
  if (!before) return Fail(before.error());
  if (auto checked = check_config(*before, options); !checked) return Fail(checked.error());
  const bool is_member = before->identity && !options.new_identity;
  const auto token = read_token(options);
  if (!token && is_member) {
    say_unchanged(options, because(token.error()));
    return summary_of(*before->identity);
  }
  if (!token) return Fail(token.error());
  if (auto checked = check_role(*token, options); !checked) return Fail(checked.error());
  auto joined =
      is_member ? join_again(*before, *token, options) : join_first(*before, *token, options);
  if (joined || !options.hub) return joined;
  Error why = joined.error();
  why.hint = as_hub(why.hint);
  return Fail(std::move(why));
}

Result<void, Error> forget_network(const Places& places) {
  const auto file = load_valid_config(places.config_file, [](const char*) { return nullptr; });
  // A file that is missing or wrong is not changed. The important part is that the keys are erased.
  if (!file || file->loaded.config.network.hubs.empty()) return {};
  const auto& hubs = file->loaded.config.network.hubs;
  const bool written_by_join = std::ranges::all_of(hubs, [](const auto& hub) { return !!hub.key; });
  if (!written_by_join) return {};
  auto text = read_config_text(places.config_file);
  if (!text) return Fail(text.error());
  const auto edited = config::set_key(*text, "network.hubs", "[]");
  return edited ? write_config_text(places.config_file, *edited) : Result<void, Error>();
}

std::optional<std::string> name_left_behind(const Places& places) {
  const auto store = identity::StateStore::open(places.state);
  const auto identity = store ? identity::load_identity(*store) : Fail(store.error());
  if (!identity || !*identity) return std::nullopt;
  const Identity& own = **identity;
  const bool is_alone = own.network_key && own.enrolment.hubs.empty();
  if (is_alone || own.enrolment.by_secret) return std::nullopt;
  return own.enrolment.present_name();
}

}  // namespace ginnel::runtime
