#include "daemon/web_ui/tap.h"

namespace ginnel::web_ui {
namespace {

class Tap final : public local_api::Exchange {
 public:
  Tap(std::optional<local_api::Responder> client, DocumentSink sink)
      : client_(std::move(client)), sink_(std::move(sink)) {}

  void respond(int, std::string body, std::string_view) override {
    // A client expects a stream, so this is an error. Its browser will reconnect.
    if (client_) return client_->finish();
    sink_(std::move(body));
  }
  bool write_line(std::string line) override {
    sink_(std::move(line));
    return !cancelled();
  }
  bool try_write_line(std::string line) override { return write_line(std::move(line)); }
  void finish() override {
    if (client_) client_->finish();
  }
  void count_drop() override {
    if (client_) client_->count_drop();
  }
  bool cancelled() const override { return client_ && client_->cancelled(); }
  void on_cancelled(std::function<void()> handler) override {
    if (client_) client_->on_cancelled(std::move(handler));
  }
  void note(std::string) override {}
  void begin() override {}

 private:
  std::optional<local_api::Responder> client_;
  DocumentSink sink_;
};

}  // namespace

local_api::Responder tap(DocumentSink sink) {
  return local_api::Responder(std::make_shared<Tap>(std::nullopt, std::move(sink)));
}

local_api::Responder tap_for(const local_api::Responder& client, DocumentSink sink) {
  return local_api::Responder(std::make_shared<Tap>(client, std::move(sink)));
}

}  // namespace ginnel::web_ui
