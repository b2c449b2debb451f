// Outbox and Node::open_outbox().
#include <ginnel/outbox.h>

#include "api/completion.h"
#include "api/outbox/sqlite_storage.h"
#include "api/outbox/worker.h"
#include "io/entropy.h"

namespace ginnel {

Result<Outbox, Error> Node::open_outbox(const OutboxOptions& options) {
  if (!impl_ || impl_->executor()->is_muted()) return Fail(api::node_closed_error());
  if (options.path.empty() && impl_->directory().empty()) {
    return Fail(Error{Errc::kUsage, "an attached or ephemeral node has no default outbox",
                      "pass the path of a file"});
  }
  const auto key = io::entropy();
  if (!key) return Fail(key.error());
  const auto path =
      io::parse_path(options.path.empty() ? impl_->directory() + "/outbox.db" : options.path);
  if (!path) return Fail(path.error());
  auto storage = outbox::SqliteStorage::open(*path);
  if (!storage) return Fail(storage.error());
  const auto worker = std::make_shared<api::OutboxWorker>(*impl_, options);
  worker->start(*std::move(storage), Rng(*key));
  Outbox out(worker);
  if (!impl_->add_dependent(worker)) return Fail(api::node_closed_error());
  return out;
}

Outbox::Outbox(std::shared_ptr<api::OutboxWorker> worker) : worker_(std::move(worker)) {}
Outbox::Outbox(Outbox&&) noexcept = default;
Outbox::~Outbox() { close(); }

Outbox& Outbox::operator=(Outbox&& other) noexcept {
  Outbox previous(std::move(other));
  worker_.swap(previous.worker_);
  return *this;
}

Future<outbox::SendResult> Outbox::send(std::string_view peer, std::string_view channel,
                                        std::span<const std::byte> data, Ttl ttl) {
  return api::make_future<outbox::SendResult>(
      worker_.get(), api::failure<std::string>, [&](auto done) {
        if (!worker_) return done(Fail(api::outbox_closed_error()));
        worker_->submit(peer, channel, data, ttl, std::move(done));
      });
}

Future<outbox::SendResult> Outbox::send(std::string_view peer, std::string_view channel,
                                        std::string_view text, Ttl ttl) {
  return send(peer, channel, bytes_of(text), ttl);
}

Future<Result<void, Error>> Outbox::flush(std::chrono::nanoseconds timeout) {
  return api::start_call<void>(worker_.get(), [&](auto done, const auto& token) {
    worker_->flush(timeout, std::move(done), token);
  });
}

std::size_t Outbox::pending() const { return worker_ ? worker_->pending() : 0; }

void Outbox::close() {
  if (worker_) api::pin(worker_)->close();
}

}  // namespace ginnel
