#include "local_api/server/metrics_text.h"

#include <cstdio>

namespace ginnel::local_api {
namespace {

std::string quote_label(std::string_view text) {
  std::string out = "\"";
  for (const char c : text) {
    if (c == '"' || c == '\\' || c == '\n') out += '\\';
    out += c == '\n' ? 'n' : c;
  }
  return out + '"';
}

}  // namespace

MetricsText& MetricsText::family(std::string_view name, std::string_view help) {
  family_ = prefix_ + std::string(name);
  text_ += "# HELP " + family_ + " " + std::string(help) + "\n";
  text_ += "# TYPE " + family_ + (name.ends_with("_total") ? " counter\n" : " gauge\n");
  return *this;
}

void MetricsText::write(double value, Labels labels) {
  text_ += family_;
  char separator = '{';
  for (const auto& [name, text] : labels) {
    text_ += std::exchange(separator, ',');
    text_ += std::string(name) + "=" + quote_label(text);
  }
  if (labels.size() > 0) text_ += '}';
  char number[32];
  std::snprintf(number, sizeof number, " %.15g\n", value);
  text_ += number;
}

}  // namespace ginnel::local_api
