#include "config/etcd_keys.h"

#include "config/values.h"

namespace ginnel::config {
namespace {

constexpr std::size_t kEtcdUrlsMax = 9;

bool is_https(std::string_view url) { return url.starts_with("https://"); }

bool is_etcd_url(std::string_view url) {
  if (!is_https(url) && !url.starts_with("http://")) return false;
  const std::string_view authority = url.substr(url.find("//") + 2);
  return authority.find_first_of("@/") == authority.npos && parse_hub_address(authority);
}

}  // namespace

std::optional<std::string> set_etcd_urls(Config& c, const Value& v) {
  if (v.items.empty() || v.items.size() > kEtcdUrlsMax) return "must contain 1 to 9 URLs";
  std::vector<std::string> urls;
  for (const Value& item : v.items) {
    std::string& url = urls.emplace_back(item.text);
    if (url.ends_with('/')) url.pop_back();
    if (!is_etcd_url(url)) return "must contain URLs such as \"https://10.0.0.5:2379\"";
    if (is_https(url) != is_https(urls.front())) return "must not mix http and https";
  }
  c.hub->etcd.urls = std::move(urls);
  return std::nullopt;
}

std::optional<std::string> check_etcd_keys(const Config::Etcd& etcd) {
  if (etcd.cert_file.empty() != etcd.key_file.empty())
    return "hub.etcd_cert_file and hub.etcd_key_file must be set together";
  if (etcd.user.empty() != etcd.password_file.empty())
    return "hub.etcd_user and hub.etcd_password_file must be set together";
  const bool expects_tls = !etcd.ca_file.empty() || !etcd.cert_file.empty();
  if (expects_tls && !etcd.urls.empty() && !is_https(etcd.urls.front()))
    return "hub.etcd_ca_file and hub.etcd_cert_file require https URLs in hub.etcd";
  return std::nullopt;
}

}  // namespace ginnel::config
