#include "local_api/admin/admin_api.h"

#include "base/problem_ids.h"
#include "io/clock.h"
#include "local_api/admin/calls.h"
#include "local_api/http/error_document.h"
#include "node/coordination/kv/kv_service.h"
#include "node/node.h"

namespace ginnel::admin {
namespace {

constexpr Nanoseconds kRetryInterval = 50ms;
// Longer than SightingService waits for the hubs.
constexpr Nanoseconds kListingTimeout = 25s;
// A thief may have revoked the hubs, which then have to be contacted again.
constexpr Nanoseconds kRootDeliveryTimeout = 30s;
constexpr Nanoseconds kInspectTimeout = 8s;
constexpr Nanoseconds kTransferTimeout = 25s;
constexpr Nanoseconds kCompactionInterval = 1h;

}  // namespace

AdminApi::AdminApi(runtime::Engine& engine)
    : engine_(engine),
      node_(engine.node()),
      alarm_(engine.loop().add_alarm([this] {
        for (Job& job : std::exchange(waiting_, {})) resume(std::move(job));
      })),
      compaction_alarm_(engine.loop().add_alarm([this] { compact(); })) {
  update_key_files(engine_);
  engine_.loop().set(compaction_alarm_, io::now() + kCompactionInterval);
}

AdminApi::~AdminApi() {
  engine_.loop().remove(alarm_);
  engine_.loop().remove(compaction_alarm_);
}

// Reusable tokens add history without any command, and another admin's invitation can arrive
// without a reservation. A key with a passphrase has to wait for a command.
void AdminApi::compact() {
  engine_.loop().set(compaction_alarm_, io::now() + kCompactionInterval);
  const auto key = active_admin_key(engine_);
  if (!key || key->is_encrypted()) return;
  const Step step = [this] {
    const auto allowed = node_.admin_signer().check("compact the history");
    if (!allowed) return to_response(allowed);
    node_.admin_signer().compact(io::now());
    return to_response(node_.admin().reserve_addresses(io::now()));
  };
  run({}, step, [](const Response&) {});
}

void AdminApi::list(Step step, Done done) {
  start({.steps = {std::move(step)}, .done = std::move(done), .retry_timeout = kListingTimeout});
}

void AdminApi::save_key(const std::function<Result<NewKey, Error>()>& create, const Done& done) {
  const auto save = std::make_shared<runtime::DiskWorker::Job>();
  const Step step = [create, save]() -> Response {
    const auto key = create();
    if (!key) return Fail(key.error());
    *save = key->save;
    return doc::encode(key->request);
  };
  const Done on_created = [this, save, done](const Response& request) {
    if (!request) return done(request);
    ++unsaved_keys_;
    engine_.disk().run(*save, [this, request, done](const Result<void, Error>& saved) {
      --unsaved_keys_;
      done(saved ? request : Response(Fail(saved.error())));
    });
  };
  start({{step}, on_created});
}

void AdminApi::publish(const json& body, const Done& done) {
  // The key that these records appoint may be about to be overwritten by a later request.
  const Step await_key = [this]() -> Response {
    if (unsaved_keys_ == 0) return std::string();
    return Fail(Error{Errc::kWouldBlock, "another `admin add` is in progress", "try again"});
  };
  const Step await_history = [this]() -> Response {
    if (node_.is_hub() || !has_key() || node_.replication().is_synced_with_a_hub())
      return std::string();
    return Fail(Error{Errc::kHubUnreachable,
                      "the change is saved here, but no hub has sent the network's history yet",
                      hints::kListHubs});
  };
  start({{await_key, make_step(publish_root_records, engine_, body), await_history},
         done,
         kRootDeliveryTimeout});
}

void AdminApi::run(const doc::Credentials& credentials, Step step, Done done) {
  Job job{{std::move(step)}, std::move(done)};
  const auto file = read_admin_key(engine_);
  if (!file) return job.done(Fail(file.error()));
  // A key that cannot sign only improves the error message, which is not worth a passphrase.
  if (*file && (!(*file)->is_encrypted() || has_key())) {
    auto key = (*file)->unlock(credentials.passphrase);
    if (!key) return job.done(Fail(key.error()));
    job.key = *std::move(key);
  }
  start(std::move(job));
}

void AdminApi::transfer(const json& body, const Done& done) {
  const auto message = doc::decode_request<doc::StoreMessage>(body);
  if (!message) return done(Fail(message.error()));
  auto request = kv::parse_request(bytes_of(message->data.bytes.value_or("")));
  if (!request || !kv::is_administrative(request->operation))
    return done(Fail(local_api::malformed_request_error()));
  const bool is_inspection = std::holds_alternative<kv::Inspect>(request->operation);
  transfers_[++last_transfer_] = done;
  node_.kv().client().start(io::now(), last_transfer_,
                            {.operation = std::move(request->operation),
                             .timeout = is_inspection ? kInspectTimeout : kTransferTimeout,
                             .store = request->store,
                             .hub = Id::parse(message->hub).value_or(Id())});
}

void AdminApi::handle(const node::Event& event) {
  if (std::holds_alternative<node::RecordsDelivered>(event)) engine_.loop().set(alarm_, io::now());
  if (std::holds_alternative<node::AdminKeyRemoved>(event)) update_key_files(engine_);
  const auto* completed = std::get_if<node::KvCompleted>(&event);
  if (!completed || !transfers_.contains(completed->call)) return;
  const Done done = transfers_.extract(completed->call).mapped();
  if (!completed->response) return done(Fail(completed->response.error()));
  done(doc::encode(doc::StoreMessage{.hub = completed->hub.text(),
                                     .data = {std::string(as_string_view(*completed->response))}}));
}

bool AdminApi::has_key() { return active_admin_key(engine_).has_value(); }

void AdminApi::start(Job job) {
  job.since = io::now();
  resume(std::move(job));
}

void AdminApi::resume(Job job) {
  if (const auto response = advance(job)) return job.done(*response);
  if (waiting_.empty()) engine_.loop().set(alarm_, io::now() + kRetryInterval);
  waiting_.push_back(std::move(job));
}

void AdminApi::start_saving(Job& job) {
  job.saved = std::make_shared<std::optional<Result<void, Error>>>();
  engine_.flush_state([this, saved = job.saved](const Result<void, Error>& result) {
    update_key_files(engine_, [this, saved, result] {
      *saved = result;
      engine_.loop().set(alarm_, io::now());
    });
  });
}

std::optional<Response> AdminApi::advance(Job& job) {
  if (job.saved) {
    if (!job.saved->has_value()) return std::nullopt;
    const Result<void, Error> saved = **std::exchange(job.saved, nullptr);
    if (!saved) return Response(Fail(saved.error()));
    job.since = io::now();
  }
  const node::RecordService& records = node_.replication();
  while (!job.awaits_delivery || records.is_delivered()) {
    if (job.steps.empty()) return Response(job.result);
    const auto ticket = records.pending_ticket();
    const Response response = run_step(job);
    if (!response) {
      const Errc code = response.error().code;
      const bool is_transient = code == Errc::kHubUnreachable || code == Errc::kWouldBlock;
      if (is_transient && io::now() - job.since < job.retry_timeout) return std::nullopt;
      return response;
    }
    job.steps.pop_front();
    if (job.result.empty()) job.result = *response;
    job.since = io::now();
    job.awaits_delivery = records.pending_ticket() != ticket;
    // A repeated command may find that its change is made, but not yet committed.
    const bool may_be_repeat = job.key && ticket && !engine_.disk_error();
    if (!job.awaits_delivery && !may_be_repeat) continue;
    start_saving(job);
    return std::nullopt;
  }
  Instant progress = job.since;
  for (const auto& [hub, membership] : node_.authority().hubs())
    progress = std::max(progress, node_.sessions().silent_since(hub, job.since));
  if (io::now() - progress < job.delivery_timeout) return std::nullopt;
  return Response(Fail(Error{
      Errc::kHubUnreachable,
      "no hub has confirmed the change; it is saved here and will be sent when a hub is reachable",
      hints::kWaitForHub}));
}

Response AdminApi::run_step(const Job& job) {
  if (job.key) node_.admin_signer().set_key(job.key->clone());
  Response out = job.steps.front()();
  node_.admin_signer().set_key(std::nullopt);
  return out;
}

}  // namespace ginnel::admin
