#include "runtime/kv/driver.h"

#include "runtime/kv/sqlite_storage.h"

namespace ginnel::kv {

Driver::Driver(io::EventLoop& loop, node::KvServer& server,
               const std::filesystem::path& state_directory)
    : loop_(loop),
      server_(server),
      sqlite_(loop, server, {[state_directory](const StoreAddress& store, const auto&) {
                return std::make_unique<SqliteStorage>(state_directory, store);
              }}) {}

void Driver::pump() {
  std::vector<node::KvJob> local, shared;
  while (auto job = server_.poll_job())
    (job->store.hub ? local : shared).push_back(*std::move(job));
  sqlite_.submit(std::move(local));
  if (etcd_) return etcd_->submit(std::move(shared));
  for (const node::KvJob& job : shared) {
    loop_.post_unbounded([this, store = job.store, ticket = job.ticket] {
      const Response response =
          failure(Status::kUnavailable, "the hub is not a daemon with hub.etcd set");
      server_.handle_feed(store, {0, response});
      server_.handle_result(ticket, response);
    });
  }
}

}  // namespace ginnel::kv
