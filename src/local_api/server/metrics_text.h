// Builds output in the Prometheus text format, version 0.0.4.
//
//   MetricsText out("ginnel_");
//   out.family("peers", "Peers by state.").add(3, {{"state", "online"}});
//   responder.metrics(out.text());
#pragma once
#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>

namespace ginnel::local_api {

class MetricsText {
 public:
  using Labels = std::initializer_list<std::pair<std::string_view, std::string_view>>;

  explicit MetricsText(std::string prefix) : prefix_(std::move(prefix)) {}

  // Starts a counter if the name ends in `_total`, otherwise a gauge.
  MetricsText& family(std::string_view name, std::string_view help);
  // Adds a sample to the current family. Label values are escaped.
  template <class Number>
  void add(Number value, Labels labels = {}) {
    write(static_cast<double>(value), labels);
  }
  const std::string& text() const { return text_; }

 private:
  void write(double value, Labels labels);

  std::string prefix_;
  std::string family_;
  std::string text_;
};

}  // namespace ginnel::local_api
