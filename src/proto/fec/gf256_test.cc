#include "proto/fec/gf256.h"

#include <gtest/gtest.h>

#include "base/rng.h"

namespace ginnel::fec {
namespace {

TEST(FecField, ElementTimesInverseIsOne) {
  for (int a = 1; a < 256; ++a) {
    const auto element = static_cast<Coefficient>(a);
    EXPECT_EQ(multiply(element, inverse(element)), 1) << a;
  }
  // Pins the polynomial: x^7 * x = x^8 = x^4 + x^3 + x^2 + 1.
  EXPECT_EQ(multiply(0x80, 2), 0x1d);
}

TEST(FecField, VectorOperationsMatchScalar) {
  Rng rng = Rng::from_seed(1);
  for (const std::size_t size : {0u, 1u, 15u, 31u, 63u, 64u, 65u, 200u, 1350u}) {
    for (const Coefficient factor :
         {Coefficient{0}, Coefficient{1}, Coefficient{2}, Coefficient{0xb7}}) {
      ByteVector source(size);
      ByteVector target(size + 3);
      rng.fill(source);
      rng.fill(target);
      ByteVector expected = target;
      for (std::size_t i = 0; i < size; ++i) {
        expected[i] ^=
            static_cast<std::byte>(multiply(factor, static_cast<Coefficient>(source[i])));
      }
      add_scaled(target, factor, source);
      ASSERT_EQ(to_hex(target), to_hex(expected)) << size << " " << int{factor};
      for (std::byte& b : expected)
        b = static_cast<std::byte>(multiply(factor, static_cast<Coefficient>(b)));
      scale(target, factor);
      ASSERT_EQ(to_hex(target), to_hex(expected)) << size << " " << int{factor};
    }
  }
}

}  // namespace
}  // namespace ginnel::fec
