// Runs administrative calls for the daemon's local API and for embedded nodes. See
// docs/reference/local-api.md. A call:
//
//   1. reads the admin key, and decrypts it with the request's `passphrase`
//   2. runs a step, and retries it for a while if the node is still syncing
//   3. stores what the step has signed and, on a peer, waits until a hub has stored it too
//   4. continues with the next step, or responds with the document of the first
//
// The core has the key only during a step, so nothing that another node sends can make it sign.
// Event loop thread only.
#pragma once
#include <list>
#include <nlohmann/json_fwd.hpp>

#include "local_api/doc/admin.h"
#include "local_api/server/message.h"
#include "runtime/engine/engine.h"

namespace ginnel::admin {

using nlohmann::json;
using Response = Result<std::string, Error>;  // an encoded document

// For a step that has nothing to report but its error.
Response to_response(const auto& result) {
  if (!result) return Fail(result.error());
  return doc::encode(doc::Object());
}

// Returns a callback that answers a request of the local API.
inline auto respond_to(const local_api::Responder& responder) {
  return [responder](const Response& response) {
    if (!response) return responder.fail(response.error());
    responder.ok(*response);
  };
}

// A request for the root key that must not leave before the new admin key is on disk.
struct NewKey {
  doc::RootMessage request;
  runtime::DiskWorker::Job save;
};

class AdminApi {
 public:
  using Step = std::function<Response()>;
  // May be called before the call that takes it has returned.
  using Done = std::function<void(const Response&)>;
  using Handler = void (AdminApi::*)(const json& body, const Done& done);

  // `engine` must be open and must outlive this object.
  explicit AdminApi(runtime::Engine& engine);
  ~AdminApi();
  AdminApi(const AdminApi&) = delete;
  AdminApi& operator=(const AdminApi&) = delete;

  // Runs a function of calls.h that needs no key.
  template <auto kCall>
  void read(const json& body, const Done& done) {
    if constexpr (std::is_invocable_v<decltype(kCall), node::Node&>) {
      done(encoded(kCall(node_)));
    } else {
      done(make_step(kCall, node_, body)());
    }
  }
  // The same for one that may have to wait for the hubs' sightings.
  template <auto kCall>
  void survey(const json&, const Done& done) {
    list([this] { return encoded(kCall(node_)); }, done);
  }
  // Runs a function of calls.h with the admin key.
  template <auto kCall>
  void sign(const json& body, const Done& done) {
    const auto credentials =
        doc::decode_request<doc::Credentials>(body, doc::UnknownKeys::kIgnored);
    if (!credentials) return done(Fail(credentials.error()));
    run(*credentials, make_step(kCall, node_, body), done);
  }
  // Runs a function of calls.h that prepares a request for the root key.
  template <auto kCall>
  void prepare(const json& body, const Done& done) {
    start({{make_step(kCall, engine_, body)}, done});
  }
  // The same for one that returns a NewKey.
  template <auto kCall>
  void create_key(const json& body, const Done& done) {
    save_key(bind_request(kCall, engine_, body), done);
  }
  // Publishes what the root key has signed.
  void publish(const json& body, const Done& done);
  // Sends one operation of a move to a key-value store.
  void transfer(const json& body, const Done& done);

  // Runs a step that is not one of these calls.
  void run(const doc::Credentials& credentials, Step step, Done done);
  // Likewise for one that needs no key, but may have to wait for the hubs' sightings.
  void list(Step step, Done done);
  void handle(const node::Event& event);

  // Whether this node has an admin key that is appointed to it and not removed.
  bool has_key();

 private:
  struct Job {
    std::list<Step> steps;
    Done done;
    Nanoseconds delivery_timeout = 10s;
    Nanoseconds retry_timeout = 5s;
    std::optional<records::SigningKey> key{};
    std::string result{};
    // Set while the job waits for the disk, and shared with the callback that fills it.
    std::shared_ptr<std::optional<Result<void, Error>>> saved{};
    bool awaits_delivery = false;
    Instant since{};  // the start of the current wait
  };

  template <class Document>
  static Response encoded(const Result<Document, Error>& result) {
    if (!result) return Fail(result.error());
    return doc::encode(*result);
  }
  static Response encoded(doc::Field document) { return doc::encode(document); }
  static Response encoded(const Result<void, Error>& result) { return to_response(result); }

  template <class Output, class Host, class Request>
  static auto bind_request(Output (*call)(Host&, const Request&), Host& host, const json& body) {
    return [call, &host, request = doc::decode_request<Request>(body)]() -> Output {
      if (!request) return Fail(request.error());
      return call(host, *request);
    };
  }
  static Step make_step(auto call, auto& host, const json& body) {
    return [bound = bind_request(call, host, body)] { return encoded(bound()); };
  }

  void save_key(const std::function<Result<NewKey, Error>()>& create, const Done& done);
  void start_saving(Job& job);
  void compact();
  void start(Job job);
  void resume(Job job);
  // Returns nullopt if the job has to wait.
  std::optional<Response> advance(Job& job);
  Response run_step(const Job& job);

  runtime::Engine& engine_;
  node::Node& node_;
  const io::Alarm alarm_, compaction_alarm_;
  std::list<Job> waiting_;
  std::map<std::uint64_t, Done> transfers_;  // by call
  std::uint64_t last_transfer_ = 0;
  std::size_t unsaved_keys_ = 0;
};

}  // namespace ginnel::admin
