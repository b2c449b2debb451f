#include "daemon/web_ui/tap.h"

namespace ginnel::page {
namespace {

class Tap final : public control_api::Exchange {
 public:
  Tap(std::optional<control_api::Responder> client, Take take)
      : client_(std::move(client)), take_(std::move(take)) {}

  void answer(int, std::string body, std::string_view) override { take_(std::move(body)); }
  bool write_line(std::string line) override {
    take_(std::move(line));
    return !cancelled();
  }
  bool offer_line(std::string line) override { return write_line(std::move(line)); }
  void finish() override {
    if (client_) client_->finish();
  }
  bool cancelled() const override { return client_ && client_->cancelled(); }
  void on_cancelled(std::function<void()> handler) override {
    if (client_) client_->on_cancelled(std::move(handler));
  }
  void note(std::string) override {}
  void begin() override {}
  void miss_line() override {}
  void on_taken(std::function<void(std::size_t)>) override {}

 private:
  std::optional<control_api::Responder> client_;
  Take take_;
};

}  // namespace

control_api::Responder tap(Take take) {
  return control_api::Responder(std::make_shared<Tap>(std::nullopt, std::move(take)));
}

control_api::Responder tap_for(const control_api::Responder& client, Take take) {
  return control_api::Responder(std::make_shared<Tap>(client, std::move(take)));
}

}  // namespace ginnel::page
