// Key::assign (schema.h) for the keys of [ports] and [proxy].
#pragma once
#include "config/schema.h"

namespace ginnel::config {

std::optional<std::string> set_served_ports(Config& c, const Value& v);
std::optional<std::string> set_forwarded_ports(Config& c, const Value& v);
std::optional<std::string> set_proxy_listen(Config& c, const Value& v);

}  // namespace ginnel::config
