// For programs that link ginnel_crypto_memo.
#pragma once
#include <cstdint>

namespace ginnel::crypto::testing {

// Counts scalar multiplications and signature verifications, including the memoized ones.
std::uint64_t public_key_operations();

}  // namespace ginnel::crypto::testing
