#include "proto/fec/gf256.h"

#include <isa-l/erasure_code.h>

#include "base/assert.h"

namespace ginnel::fec {
namespace {

constexpr std::size_t kTableBytes = 32;  // ISA-L table size per coefficient

// ISA-L takes non-const source pointers but only reads.
unsigned char* writable(ConstBytes bytes) {
  return const_cast<unsigned char*>(reinterpret_cast<const unsigned char*>(bytes.data()));
}

}  // namespace

Coefficient multiply(Coefficient a, Coefficient b) { return gf_mul(a, b); }

Coefficient inverse(Coefficient a) {
  GINNEL_ASSERT(a != 0);
  return gf_inv(a);
}

void add_scaled(Bytes target, Coefficient coefficient, ConstBytes source) {
  GINNEL_ASSERT(source.size() <= target.size());
  if (coefficient == 0 || source.empty()) return;
  std::array<unsigned char, kTableBytes> table;
  // Not gf_vect_mul_init(): since ISA-L 2.31, the table format depends on the CPU.
  ec_init_tables(1, 1, &coefficient, table.data());
  auto* to = reinterpret_cast<unsigned char*>(target.data());
  ec_encode_data_update(static_cast<int>(source.size()), 1, 1, 0, table.data(), writable(source),
                        &to);
}

void scale(Bytes target, Coefficient coefficient) {
  if (coefficient == 1 || target.empty()) return;
  // (c + 1) * t + t = c * t
  const ByteVector copy = to_vector(target);
  add_scaled(target, coefficient ^ 1, copy);
}

}  // namespace ginnel::fec
