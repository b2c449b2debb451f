// C API: messages and requests.
#include "api/c/futures.h"

namespace ginnel::c {
namespace {

void present_ids(ResultView& view, const std::vector<Id>& ids) {
  for (const Id& id : ids) view.add_item(view.keep(id.text()).c_str());
}

void present_reply(ResultView& view, const Message& reply) {
  view.reply = view.make<MessageView>(reply).get();
}

bool to_send_options(const ginnel_send_options* options, SendOptions& out) {
  if (!options) return true;
  ginnel_send_options known{};
  if (!copy_with_headers(options, known, out.headers)) return false;
  out.timeout = to_timeout(known.timeout_ms);
  return true;
}

auto to_message_handler(ginnel_message_fn handler, void* user) {
  return [handler, user](const Message& message) { handler(user, MessageView(message).get()); };
}

}  // namespace

std::function<void(const Request&)> to_request_handler(ginnel_request_fn handler, void* user) {
  return [handler, user](const Request& request) {
    handler(user, MessageView(request).get(), new ginnel_request{request});
  };
}

MessageView::MessageView(const Message& message)
    : message_(message),
      from_(message.from().text()),
      from_name_(message.from_name()),
      channel_(message.channel()),
      id_(message.id()),
      headers_(message.has_headers() ? message.headers() : Headers()) {
  ginnel_message& view = *this;
  view = {
      sizeof view,           from_.c_str(),         from_name_.c_str(), channel_.c_str(),
      message.data().data(), message.data().size(), id_.c_str(),        message.delivery_count(),
      headers_.get()};
}

}  // namespace ginnel::c

using namespace ginnel::c;

extern "C" {

const char* ginnel_header(const char* const* headers, const char* name) {
  for (; name && headers && headers[0] && headers[1]; headers += 2) {
    if (std::strcmp(headers[0], name) == 0) return headers[1];
  }
  return nullptr;
}

int ginnel_send(ginnel_node* node, const char* peer, const char* channel, const void* data,
                size_t size, const ginnel_send_options* options, ginnel_error* error) {
  ginnel::SendOptions converted;
  return call(node && peer && channel && to_send_options(options, converted), error,
              [&] { return node->node.send(peer, channel, to_span(data, size), converted); });
}

int ginnel_publish(ginnel_node* node, const char* channel, const void* data, size_t size,
                   const ginnel_send_options* options, ginnel_error* error) {
  ginnel::SendOptions converted;
  return call(node && channel && to_send_options(options, converted), error,
              [&] { return node->node.publish(channel, to_span(data, size), converted); });
}

ginnel_future* ginnel_flush(ginnel_node* node, int64_t timeout_ms) {
  return start_future(node, [&] { return node->node.flush(to_timeout(timeout_ms)); });
}

ginnel_future* ginnel_diagnostics_subscribers(ginnel_node* node, const char* channel) {
  return start_future(
      node && channel, [&] { return node->node.diagnostics().subscribers(channel); }, present_ids);
}

ginnel_future* ginnel_diagnostics_responders(ginnel_node* node, const char* channel) {
  return start_future(
      node && channel, [&] { return node->node.diagnostics().responders(channel); }, present_ids);
}

ginnel_future* ginnel_send_datagram(ginnel_node* node, const char* peer, const char* channel,
                                    const void* data, size_t size) {
  return start_future(node && peer && channel,
                      [&] { return node->node.send_datagram(peer, channel, to_span(data, size)); });
}

size_t ginnel_max_datagram(const ginnel_node* node, const char* peer) {
  return node ? node->node.max_datagram(text_or_empty(peer)) : 0;
}

ginnel_future* ginnel_send_acked(ginnel_node* node, const char* const* peers, size_t peer_count,
                                 const char* channel, const void* data, size_t size,
                                 int64_t timeout_ms, const ginnel_send_acked_options* options) {
  ginnel_send_acked_options known{};
  ginnel::SendAckedOptions converted;
  const bool is_valid = node && channel && (peers || peer_count == 0) &&
                        copy_with_headers(options, known, converted.headers);
  return start_future(is_valid, [&] {
    return node->node.send_acked(std::vector<std::string>(peers, peers + peer_count), channel,
                                 to_span(data, size), to_timeout(timeout_ms), converted);
  });
}

ginnel_future* ginnel_send_request(ginnel_node* node, const char* peer, const char* channel,
                                   const void* data, size_t size, int64_t timeout_ms,
                                   const ginnel_request_options* options) {
  ginnel_request_options known{};
  ginnel::RequestOptions converted;
  return start_future(
      node && peer && channel && copy_with_headers(options, known, converted.headers),
      [&] {
        if (known.wait_for_responder != 0) converted.if_unserved = ginnel::IfUnserved::kWait;
        return node->node.request(peer, channel, to_span(data, size), to_timeout(timeout_ms),
                                  converted);
      },
      present_reply);
}

ginnel_subscription* ginnel_on_message(ginnel_node* node, const char* channel,
                                       ginnel_message_fn handler, void* user,
                                       const ginnel_subscribe_options* options,
                                       ginnel_error* error) {
  const auto known = to_subscribe_options(options);
  return subscribe(node && channel && handler && known, error, [&] {
    return node->node.on_message(channel, to_message_handler(handler, user), *known);
  });
}

ginnel_subscription* ginnel_observe(ginnel_node* node, const char* channel,
                                    ginnel_message_fn handler, void* user, ginnel_error* error) {
  return subscribe(node && channel && handler, error,
                   [&] { return node->node.observe(channel, to_message_handler(handler, user)); });
}

ginnel_delivery* ginnel_defer(const ginnel_message* message) {
  return message ? new ginnel_delivery{static_cast<const MessageView*>(message)->defer()} : nullptr;
}

void ginnel_delivery_complete(ginnel_delivery* delivery) {
  if (delivery) delivery->delivery.complete();
}

void ginnel_delivery_reject(ginnel_delivery* delivery) {
  if (delivery) delivery->delivery.reject();
}

void ginnel_delivery_fail(ginnel_delivery* delivery, int is_permanent, const char* reason) {
  if (delivery && is_permanent != 0) delivery->delivery.reject(text_or_empty(reason));
  if (delivery) delivery->delivery.fail(text_or_empty(reason));
}

void ginnel_delivery_decline(ginnel_delivery* delivery) {
  if (delivery) delivery->delivery.decline();
}

void ginnel_delivery_abort(ginnel_delivery* delivery) {
  if (delivery) delivery->delivery.abort();
}

void ginnel_delivery_free(ginnel_delivery* delivery) { delete delivery; }

ginnel_subscription* ginnel_on_undelivered(ginnel_node* node, ginnel_undelivered_fn handler,
                                           void* user, ginnel_error* error) {
  return subscribe(node && handler, error, [&] {
    return node->node.on_undelivered([handler, user](const ginnel::Undelivered& message) {
      const bool unknown = message.outcome == ginnel::Undelivered::Outcome::kUnknown;
      const std::string peer(message.peer_text);
      const std::string channel(message.channel);
      const ginnel_error reason = to_c_error(message.error);
      const HeaderList headers(message.headers);
      const ginnel_undelivered view{sizeof view,
                                    unknown ? GINNEL_UNKNOWN : GINNEL_NOT_SENT,
                                    peer.c_str(),
                                    channel.c_str(),
                                    message.data.data(),
                                    message.data.size(),
                                    &reason,
                                    headers.get()};
      handler(user, &view);
    });
  });
}

ginnel_subscription* ginnel_on_writable(ginnel_node* node, ginnel_writable_fn handler, void* user,
                                        ginnel_error* error) {
  return subscribe(node && handler, error, [&] {
    return node->node.on_writable([handler, user](const ginnel::Id& peer, std::string_view name) {
      handler(user, peer.text().c_str(), std::string(name).c_str());
    });
  });
}

uint64_t ginnel_missed(const ginnel_subscription* subscription) {
  return subscription ? subscription->subscription.missed() : 0;
}

void ginnel_unsubscribe(ginnel_subscription* subscription) { delete subscription; }

ginnel_subscription* ginnel_on_request(ginnel_node* node, const char* channel,
                                       ginnel_request_fn handler, void* user, ginnel_error* error) {
  return subscribe(node && channel && handler, error, [&] {
    return node->node.on_request(channel, to_request_handler(handler, user));
  });
}

int ginnel_reply(ginnel_request* request, const void* data, size_t size,
                 const ginnel_reply_options* options, ginnel_error* error) {
  ginnel_reply_options known{};
  ginnel::ReplyOptions converted;
  return call(request && copy_with_headers(options, known, converted.headers), error,
              [&] { return request->request.reply(to_span(data, size), converted); });
}

int ginnel_reject(ginnel_request* request, int code, ginnel_error* error) {
  return call(request, error, [&] { return request->request.fail(to_errc(code)); });
}

int ginnel_fail(ginnel_request* request, uint32_t application_code, const char* text,
                ginnel_error* error) {
  return call(request, error,
              [&] { return request->request.fail(application_code, text_or_empty(text)); });
}

const ginnel_message* ginnel_request_message(const ginnel_request* request) {
  return request ? request->message.get() : nullptr;
}

int64_t ginnel_request_remaining_ms(const ginnel_request* request) {
  if (!request) return 0;
  return std::chrono::ceil<std::chrono::milliseconds>(request->request.remaining()).count();
}

int ginnel_request_is_canceled(const ginnel_request* request) {
  return request && request->request.is_canceled();
}

int ginnel_request_wait_canceled(const ginnel_request* request, int64_t timeout_ms) {
  return request && request->request.wait_canceled(to_timeout(timeout_ms));
}

void ginnel_request_on_cancel(ginnel_request* request, ginnel_cancel_fn handler, void* user) {
  if (!request) return;
  request->on_cancel.cancel();
  if (handler) request->on_cancel = request->request.on_cancel([handler, user] { handler(user); });
}

void ginnel_request_free(ginnel_request* request) { delete request; }

}  // extern "C"
