#include "proto/swim/go_struct.h"

#include <algorithm>

namespace ginnel::swim {

Field omit_if(bool is_empty, Field field) {
  field.is_omitted = is_empty;
  return field;
}

void read_fields(MsgpackReader& r, const Fields& fields) {
  const bool is_array = r.next_is_array();
  const std::size_t count = is_array ? r.array_size() : r.map_size();
  for (std::size_t i = 0; i < count && !r.error(); ++i) {
    const auto field =
        is_array ? fields.begin() + static_cast<std::ptrdiff_t>(std::min(i, fields.size()))
                 : std::ranges::find(fields, r.text(), &Field::name);
    if (r.take_nil()) continue;
    if (field == fields.end()) {
      r.skip_value();
      continue;
    }
    if (field->max) r.check_limit(*field->max);
    field->read(r, field->value);
  }
}

void write_fields(MsgpackWriter& w, Fields fields) {
  std::erase_if(fields, [](const Field& field) { return field.is_omitted; });
  std::ranges::sort(fields, {}, &Field::name);
  w.map(fields.size());
  for (const Field& field : fields) field.write(w.key(field.name), field.value);
}

void read_value(MsgpackReader& r, bool& value) { value = r.boolean(); }
void read_value(MsgpackReader& r, double& value) { value = r.real(); }
void read_value(MsgpackReader& r, std::string_view& value) { value = r.text(); }
void read_value(MsgpackReader& r, std::string& value) { value = r.text(); }
void read_value(MsgpackReader& r, ConstBytes& value) { value = r.raw(); }
void read_value(MsgpackReader& r, ByteVector& value) { value = to_vector(r.raw()); }
void read_value(MsgpackReader& r, Address& value) { value = Address::from_wire(r.raw()); }
void read_value(MsgpackReader& r, Vsn& value) { value = Vsn::from_wire(r.raw()).value_or(kNoVsn); }
void read_value(MsgpackReader& r, Nanoseconds& value) {
  value = Nanoseconds(std::min<std::uint64_t>(r.number<std::uint64_t>(), INT64_MAX));
}

void write_value(MsgpackWriter& w, bool value) { w.boolean(value); }
void write_value(MsgpackWriter& w, double value) { w.real(value); }
void write_value(MsgpackWriter& w, std::string_view value) { w.text(value); }
void write_value(MsgpackWriter& w, ConstBytes value) { w.bytes(value); }
void write_value(MsgpackWriter& w, const ByteVector& value) { w.bytes(value); }
void write_value(MsgpackWriter& w, const Address& value) { w.bytes(value.wire()); }
// Absent versions are nil, since other members would reject six zeros.
void write_value(MsgpackWriter& w, const Vsn& value) {
  w.bytes(value == kNoVsn ? ConstBytes() : ConstBytes(value.wire()));
}
void write_value(MsgpackWriter& w, Nanoseconds value) {
  w.number(static_cast<std::uint64_t>(value.count()));
}

}  // namespace ginnel::swim
