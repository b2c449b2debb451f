// Outbox and Node::open_outbox().
#include <ginnel/outbox.h>

#include "api/completion.h"
#include "api/outbox/sqlite_storage.h"
#include "api/outbox/worker.h"
#include "io/clock.h"
#include "io/entropy.h"

namespace ginnel {
namespace {

template <class T>
Future<Result<T, Error>> call_worker(api::OutboxWorker* worker, auto work) {
  return api::start_call<T>(
      worker, [&](auto done, const auto& token) { worker->call<T>(work, std::move(done), token); });
}

auto release_dead_letters(api::OutboxWorker* worker, std::string id,
                          outbox::DeadLetterAction action) {
  return call_worker<std::size_t>(worker, [=](outbox::Scheduler& scheduler, outbox::Storage&) {
    return scheduler.release_dead_letters(io::now(), id, action);
  });
}

Result<std::vector<DeadLetter>, Error> list_dead_letters(outbox::Storage& storage,
                                                         std::size_t limit) {
  std::vector<DeadLetter> out;
  storage.scan_dead_letters([&](outbox::Entry entry) {
    if (out.size() == limit) return false;
    out.push_back({entry.id, entry.to.peer, entry.to.channel, std::move(entry.data),
                   entry.deliveries, entry.reason, wire::decode_headers(entry.headers)});
    return true;
  });
  if (storage.failure()) return Fail(*storage.failure());
  return out;
}

Result<Outbox, Error> open_outbox_of(api::Backend& backend, const OutboxOptions& options,
                                     const std::stop_token& stop) {
  if (options.path.empty() && backend.directory().empty()) {
    return Fail(Error{Errc::kUsage, "an attached or ephemeral node has no default outbox",
                      "pass the path of a file"});
  }
  const auto key = io::entropy();
  if (!key) return Fail(key.error());
  const auto path =
      io::parse_path(options.path.empty() ? backend.directory() + "/outbox.db" : options.path);
  if (!path) return Fail(path.error());
  auto storage = outbox::SqliteStorage::open(*path);
  if (!storage) return Fail(storage.error());
  if (stop.stop_requested()) return Fail(api::canceled_error());
  const auto worker = std::make_shared<api::OutboxWorker>(backend, options);
  worker->start(*std::move(storage), Rng(*key));
  Outbox out(worker);
  if (!backend.add_dependent(worker)) return Fail(api::node_closed_error());
  return out;
}

}  // namespace

Future<Result<Outbox, Error>> Node::open_outbox(const OutboxOptions& options) {
  return api::start_call<Outbox>(impl_.get(), [&](const auto& done, const auto& token) {
    if (impl_->executor()->is_muted()) return done(Fail(api::node_closed_error()));
    const auto open = [backend = impl_, options, stop = api::stop_on_cancel(token)] {
      return open_outbox_of(*backend, options, stop);
    };
    token->set_thread(impl_->executor()->spawn(api::blocking_task(open, done, token)));
  });
}

Outbox::Outbox(std::shared_ptr<api::OutboxWorker> worker) : worker_(std::move(worker)) {}
Outbox::Outbox(Outbox&&) noexcept = default;
Outbox::~Outbox() {
  if (worker_) worker_->close();
}

Outbox& Outbox::operator=(Outbox&& other) noexcept {
  Outbox previous(std::move(other));
  worker_.swap(previous.worker_);
  return *this;
}

Future<outbox::SendResult> Outbox::send(const PeerRef& peer, std::string_view channel,
                                        std::span<const std::byte> data,
                                        const OutboxSendOptions& options) {
  return api::start_call<std::string>(worker_.get(), [&](auto done, const auto&) {
    worker_->submit(peer.text(), channel, data, options, std::move(done));
  });
}

Future<outbox::SendResult> Outbox::send(const PeerRef& peer, std::string_view channel,
                                        std::string_view text, const OutboxSendOptions& options) {
  return send(peer, channel, bytes_of(text), options);
}

Future<Result<std::vector<DeadLetter>, Error>> Outbox::dead_letters(
    const DeadLetterOptions& options) {
  return call_worker<std::vector<DeadLetter>>(worker_.get(),
                                              [=](outbox::Scheduler&, outbox::Storage& storage) {
                                                return list_dead_letters(storage, options.limit);
                                              });
}

Future<Result<std::size_t, Error>> Outbox::retry_dead_letter(std::string_view id) {
  return release_dead_letters(worker_.get(), std::string(id), outbox::DeadLetterAction::kRetry);
}

Future<Result<std::size_t, Error>> Outbox::remove_dead_letter(std::string_view id) {
  return release_dead_letters(worker_.get(), std::string(id), outbox::DeadLetterAction::kRemove);
}

Future<Result<void, Error>> Outbox::flush(std::chrono::nanoseconds timeout) {
  return api::start_call<void>(worker_.get(), [&](auto done, const auto& token) {
    worker_->flush(timeout, std::move(done), token);
  });
}

std::size_t Outbox::pending() const { return worker_ ? worker_->pending() : 0; }

std::chrono::milliseconds Outbox::oldest_age() const {
  return worker_ ? worker_->oldest_age() : 0ms;
}

std::optional<Error> Outbox::last_error() const {
  return worker_ ? worker_->last_error() : std::nullopt;
}

Future<Result<void, Error>> Outbox::close() {
  const auto worker = worker_;
  return api::start_call<void>(worker.get(),
                               [&](auto done, const auto&) { worker->stop(std::move(done)); });
}

}  // namespace ginnel
