#include "local_api/admin/root_change.h"

#include "proto/records/codec.h"

namespace ginnel::admin {
namespace {

constexpr std::size_t kRequestDigestBytes = 16;

std::optional<records::Appointment> removed_appointment(const node::RootRequest& request) {
  const records::RecordPtr proof = records::parse_record(request.removed_appointment);
  const auto* removed = proof ? proof->get_if<records::Appointment>() : nullptr;
  if (!removed || !request.removal || removed->admin != request.removal->admin) return std::nullopt;
  return *removed;
}

bool is_valid_appointment(const records::Appointment& appointment) {
  return wire::is_valid_name(appointment.name) && wire::is_valid_name(appointment.network.name) &&
         wire::is_ipv4_range(appointment.network.overlay_v4);
}

std::string appointment_text(const records::Appointment& appointment) {
  return "admin key " + appointment.name + " (" + node::AdminKeys::fingerprint(appointment.admin) +
         ") on node " + appointment.holder.text();
}

}  // namespace

std::optional<RootChange> parse_root_change(ConstBytes bytes) {
  RootChange out{records::parse_records(bytes, records::parse_record)};
  if (out.list.empty()) return std::nullopt;
  std::span<const records::RecordPtr> rest = out.list;
  if (const auto* appointment = rest.front()->get_if<records::Appointment>()) {
    out.appointment = *appointment;
    rest = rest.subspan(1);
  }
  if (rest.empty()) return out;

  const auto* removal = rest.back()->get_if<records::Removal>();
  if (!removal || rest.back()->version != out.list.front()->version) return std::nullopt;
  out.removal = *removal;
  // Without one of its lists, the removal would void records that it was meant to keep.
  std::vector<records::Hash> parts;
  for (const records::RecordPtr& record : rest.first(rest.size() - 1)) {
    const auto* part = record->get_if<records::KeptRecords>();
    if (!part) return std::nullopt;
    parts.push_back(record->hash);
    out.kept.insert(out.kept.end(), part->hashes.begin(), part->hashes.end());
  }
  if (parts != removal->kept) return std::nullopt;
  return out;
}

std::optional<node::RootRequest> parse_root_request(ConstBytes bytes) {
  auto out = records::decode<node::RootRequest>(bytes);
  if (!out || (!out->appointment && !out->removal)) return std::nullopt;
  if (out->appointment && !is_valid_appointment(*out->appointment)) return std::nullopt;
  if (out->removal && !removed_appointment(*out)) return std::nullopt;
  return out;
}

std::string describe_root_request(const node::RootRequest& request) {
  const auto& added = request.appointment;
  const auto removed = removed_appointment(request);
  const records::NetworkSettings& network = (added ? added : removed).value().network;
  std::string out = "network  " + network.name + " (" + network.overlay_v4.text() + ")\n";
  if (added) out += "add      " + appointment_text(*added) + "\n";
  if (removed) {
    const std::set kept(request.kept.begin(), request.kept.end());
    out += "remove   " + appointment_text(*removed) + "\n";
    out += "keep     " + std::to_string(kept.size()) + " of its records, and void any others\n";
  }
  const records::Hash digest = records::hash_of(records::encode(request));
  return out + "digest   " + to_hex(bytes_of(digest).first(kRequestDigestBytes)) + "\n";
}

}  // namespace ginnel::admin
