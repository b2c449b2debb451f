#include "worker.h"

#include <sstream>

namespace ginnel::invariant {
namespace {

constexpr std::size_t kReadBytes = 64 << 10;

// The line "ID SIZE", repeated up to SIZE bytes.
std::string make_payload(std::size_t id, std::size_t size) {
  std::string out = std::to_string(id) + " " + std::to_string(size) + "\n";
  while (out.size() < size) out += out;
  out.resize(size);
  return out;
}

struct Header {
  std::size_t id = 0;  // 0 if the first line is incomplete
  std::size_t size = 0;
};

Header parse_header(std::string_view payload) {
  Header out;
  if (const auto end = payload.find('\n'); end != std::string_view::npos)
    std::istringstream(std::string(payload.substr(0, end))) >> out.id >> out.size;
  return out;
}

std::size_t id_of(std::span<const std::byte> payload) {
  return parse_header({reinterpret_cast<const char*>(payload.data()), payload.size()}).id;
}

std::string result_name(const auto& result) {
  return std::string(result ? "OK" : code_name(result.error().code));
}

bool would_block(const auto& result) { return !result && result.error().code == Errc::kWouldBlock; }

}  // namespace

Worker::Worker(Node& node, Environment& environment) : node_(node), environment_(environment) {
  undelivered_ = node_.on_undelivered([this](const Undelivered& lost) {
    const bool was_sent = lost.outcome == Undelivered::Outcome::kUnknown;
    record("undelivered", id_of(lost.data),
           std::string(code_name(lost.error.code)) + (was_sent ? " unknown " : " not_sent ") +
               std::string(lost.peer_text));
  });
  record("started", 0, node_.id().text());
}

void Worker::execute(const std::string& line) {
  Command command;
  std::int64_t milliseconds = 0;
  std::istringstream(line) >> command.verb >> command.id >> command.target >> command.channel >>
      command.size >> milliseconds;
  command.time = std::chrono::milliseconds(milliseconds);
  record("call", command.id);
  if (command.verb.starts_with("on_")) {
    subscribe(command);
  } else if (command.verb == "unsubscribe") {
    subscriptions_.erase(command.channel);
    record("done", command.id, "OK");
  } else if (command.verb == "cancel") {
    node_.post([this, id = std::stoul(command.target)] { cancel(id); });
    record("done", command.id, "OK");
  } else if (command.verb == "flush") {
    record("done", command.id, result_name(node_.flush(command.time).get()));
  } else if (command.verb == "open_outbox") {
    open_outbox(command);
  } else if (command.verb == "close") {
    close(command);
  } else {
    send(command);
  }
}

void Worker::send(const Command& command) {
  const std::string payload = make_payload(command.id, command.size);
  const auto data = std::as_bytes(std::span(payload));
  const auto done = [this, id = command.id](std::string_view result) {
    record("done", id, result);
  };
  if (command.verb == "send") {
    done(result_name(node_.send(command.target, command.channel, data, {.timeout = command.time})));
  } else if (command.verb == "publish") {
    done(result_name(node_.publish(command.channel, data, {.timeout = command.time})));
  } else if (command.verb == "send_master") {
    const auto failed = node_.send_acked({"@master"}, command.channel, data, command.time).get();
    done(failed.empty() ? "OK" : code_name(failed.front().error.code));
  } else if (command.verb == "send_acked") {
    node_.send_acked({command.target}, command.channel, data, command.time)
        .then([done](const std::vector<Failed>& failed) {
          done(failed.empty() ? "OK" : code_name(failed.front().error.code));
        });
  } else if (command.verb == "request" || command.verb == "request_waiting") {
    const auto check_reply = [=, this](const Result<Message, Error>& reply) {
      if (reply && reply->text() != payload) record("corrupt", command.id);
      done(result_name(reply));
    };
    node_
        .request(command.target, command.channel, data, command.time,
                 {.if_unserved = command.verb == "request" ? IfUnserved::kFail : IfUnserved::kWait})
        .then(check_reply);
  } else if (command.verb == "send_durable") {
    OutboxSendOptions options;
    if (command.time.count() > 0) options.ttl = command.time;
    send_durable_(
        command.target, command.channel, data, options,
        [done](const Result<std::string, Error>& id) { done(id ? "OK " + *id : result_name(id)); });
  } else if (command.verb == "stream") {
    node_.open_stream(command.target, command.channel, command.time)
        .then(std::bind_front(&Worker::handle_opened, this, command));
  } else {
    throw std::invalid_argument("unknown command " + command.verb);
  }
}

void Worker::subscribe(const Command& command) {
  const auto bind = [&](auto handler) { return std::bind_front(handler, this, command); };
  Subscription& subscription = subscriptions_[command.channel];
  if (command.verb == "on_message") {
    subscription = node_.on_message(command.channel, bind(&Worker::handle_message),
                                    {.concurrency = static_cast<std::uint32_t>(command.size)});
  } else if (command.verb == "on_request") {
    subscription = node_.on_request(command.channel, bind(&Worker::handle_request));
  } else {
    subscription = node_.on_stream(command.channel, bind(&Worker::handle_stream));
  }
  record("done", command.id, result_name(subscription.status()));
}

void Worker::open_outbox(const Command& command) {
  send_durable_ = environment_.open_outbox(
      node_, command.target, [this](Environment::Data data) { record("expired", id_of(data)); });
  record("done", command.id, "OK");
}

void Worker::close(const Command& command) {
  const CloseReport report = node_.close({.linger = command.time}).value();
  record("done", command.id, report.undelivered == 0 ? "OK" : "UNDELIVERED");
  is_closed_ = true;
}

void Worker::handle_message(const Command& subscription, const Message& message) {
  const auto delivery = std::make_shared<Delivery>();
  if (subscription.target != "inline") *delivery = message.defer();
  process(subscription, message, [delivery] { delivery->complete(); });
}

void Worker::handle_request(const Command& subscription, const Request& request) {
  // The requester records a failure to reply.
  process(subscription, request, [request] { (void)request.reply(request.data()); });
}

void Worker::process(const Command& subscription, const Message& message,
                     std::function<void()> respond) {
  const std::string payload = message.text();
  const Header header = parse_header(payload);
  if (payload != make_payload(header.id, header.size)) record("corrupt", header.id);
  record("received", header.id,
         std::string(message.channel()) + " " + message.from().text() + " " +
             std::string(message.id()));
  // This may outlive the worker and the node.
  const auto finish = [&environment = environment_, header, respond = std::move(respond)] {
    environment.record("handled " + std::to_string(header.id));
    respond();
  };
  const auto sleep_and_finish = [this, delay = subscription.time, finish] {
    environment_.sleep(delay);
    finish();
  };
  if (subscription.target == "inline") {
    sleep_and_finish();
  } else if (node_.fd() >= 0) {  // an external loop allows no other thread
    node_.post(sleep_and_finish);
  } else {
    environment_.run_after(subscription.time, finish);
  }
}

void Worker::handle_opened(const Command& command, Result<Stream, Error> stream) {
  if (!stream) return record("done", command.id, result_name(stream));
  record("opened", command.id);
  const auto transfer = std::make_shared<Transfer>(
      Transfer{*std::move(stream), command, make_payload(command.id, command.size)});
  writers_[command.id] = transfer;
  transfer->stream.on_writable([this, transfer] { write(*transfer); });
  transfer->stream.on_readable([this, transfer] {
    std::byte byte;
    const auto count = transfer->stream.read({&byte, 1});
    if (!would_block(count)) end_writer(*transfer, result_name(count));
  });
}

void Worker::write(Transfer& transfer) {
  if (transfer.written == transfer.data.size()) return;
  while (transfer.written < transfer.data.size()) {
    const auto count =
        transfer.stream.write(std::as_bytes(std::span(transfer.data)).subspan(transfer.written));
    if (would_block(count)) return;
    if (!count) return end_writer(transfer, result_name(count));
    transfer.written += *count;
  }
  if (const auto finished = transfer.stream.finish(); !finished)
    return end_writer(transfer, result_name(finished));
  record("finished", transfer.command.id);
}

void Worker::end_writer(Transfer& transfer, std::string_view result) {
  if (std::exchange(transfer.is_over, true)) return;
  const std::size_t id = transfer.command.id;
  record("done", id, result);
  writers_.erase(id);
}

void Worker::cancel(std::size_t id) {
  const auto found = writers_.find(id);
  if (found == writers_.end()) return;
  const std::shared_ptr<Transfer> transfer = found->second;
  end_writer(*transfer, "CANCELED");
  transfer->stream.reset();
}

void Worker::handle_stream(const Command& subscription, Stream stream) {
  record("accepted", 0);
  const auto transfer = std::make_shared<Transfer>(Transfer{std::move(stream), subscription});
  transfer->stream.on_readable([this, transfer] { read(transfer); });
}

// Reads once per task, so that a slow reader does not block the other handlers.
void Worker::read(const std::shared_ptr<Transfer>& transfer) {
  if (transfer->is_over) return;
  std::string buffer(kReadBytes, '\0');
  const auto count = transfer->stream.read(std::as_writable_bytes(std::span(buffer)));
  if (would_block(count)) return;
  if (count && *count > 0) {
    transfer->data.append(buffer, 0, *count);
    environment_.sleep(transfer->command.time);
    return node_.post([this, transfer] { read(transfer); });
  }
  transfer->is_over = true;
  const Header header = parse_header(transfer->data);
  if (header.id != 0 && !make_payload(header.id, header.size).starts_with(transfer->data))
    record("corrupt", header.id);
  record("read", header.id, result_name(count) + " " + std::to_string(transfer->data.size()));
  (void)transfer->stream.finish();  // the writer records the failure
}

void Worker::record(std::string_view event, std::size_t id, std::string_view details) {
  environment_.record(std::string(event) + " " + std::to_string(id) + " " + std::string(details));
}

}  // namespace ginnel::invariant
