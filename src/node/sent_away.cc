// Frames with which the other node turns us down or leaves: REFUSED and GOODBYE.
#include "node/node.h"

namespace ginnel::node {

using control::FrameType;

void Node::handle_refused(Instant now, Session& session, ConstBytes body) {
  const auto refused = control::parse_refused(body);
  if (!refused) return;
  if (refused->code == control::RefusedCode::kNotRegistered) {
    attachment_.handle_forgotten(now, session);
    return;
  }
  const bool ends_us = refused->code == control::RefusedCode::kRevoked;
  if (ends_us || refused->of == FrameType::kGoodbye) {
    farewell_.handle_refused(session, refused->code);
  }
  if (session.is_to_hub() && !session.is_to_online_hub()) {
    attachment_.set_refused(session, refused->code);
  }
  if (refused->code == control::RefusedCode::kTwoMachines) {
    return handle_two_machines(now, session, refused->text);
  }
  if (is_shut_out(refused->code) && refused->of == FrameType::kHello) {
    // Its allow list may change, or somebody may confirm us there.
    session.hello.rest(now, kRefusedPause);
    attachment_.handle_shut_out(now, session, *refused);
    if (ends_us) mastership_.handle_revoked(now, session);
  }
  const std::string who = session.id ? session.id->text() : session.key.base64();
  const bool taken = refused->code == control::RefusedCode::kNameTaken ||
                     refused->code == control::RefusedCode::kAddressTaken;
  // For a hub `status` and report_troubles() show it.
  const bool denied = refused->code == control::RefusedCode::kNotAllowed && !session.is_to_hub();
  std::string text = who + " refuses us: " + std::string(refused->text);
  if (taken) text += " and is claimed by " + self_.id.text();
  out_.warn_of(now, session.next_notice,
               taken    ? std::string(code_name(Errc::kNameClash))
               : denied ? std::string(code_name(Errc::kDenied))
                        : "",
               std::move(text));
  const bool is_for_address = refused->code == control::RefusedCode::kAddressTaken &&
                              refused->of == FrameType::kHello && identity_.is_by_secret();
  if (is_for_address && attachment_.decides_address(session)) certificate_.pick_address_again(now);
}

void Node::handle_goodbye(Instant now, Session& session, ConstBytes body) {
  const auto goodbye = control::parse_goodbye(body);
  if (!goodbye || !session.id) return;
  if (is_hub() && goodbye->reason == control::Goodbye::Reason::kForGood) {
    return hub_.let_go(now, session);
  }
  hub_.detach(now, *session.id);
  if (session.is_to_hub()) {
    const std::chrono::milliseconds back_in(goodbye->return_ms);
    return attachment_.handle_goodbye(now, session, back_in);
  }
  drop_session(session.handle, {Errc::kUnreachable, "the peer left", ""});
}

}  // namespace ginnel::node
