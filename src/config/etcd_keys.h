// The hub.etcd keys. Each function returns a description of the problem, or nullopt.
#pragma once
#include "config/schema.h"

namespace ginnel::config {

std::optional<std::string> set_etcd_urls(Config& c, const Value& v);

template <std::string Config::Etcd::* kField>
std::optional<std::string> set_etcd_text(Config& c, const Value& v) {
  if (v.text.empty()) return "must not be empty";
  c.hub->etcd.*kField = v.text;
  return std::nullopt;
}

// Checks the keys against each other. Separate from loading, so that they can be set one by one.
std::optional<std::string> check_etcd_keys(const Config::Etcd& etcd);

}  // namespace ginnel::config
