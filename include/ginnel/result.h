/// @file
/// Result holds either a value or an error. It implements a subset of std::expected, which programs
/// in C++20 lack.
///
/// @code
///   Result<int, Drop> parse(...) { if (bad) return Fail(Drop::kTooShort); return 7; }
/// @endcode
///
/// Never allocates. On an error, value() calls the error's `raise()` method if it has one
/// (ginnel::Error throws ginnel::BadResult), and aborts otherwise.
#pragma once
#include <ginnel/require_cxx20.h>

#include <cstdlib>
#include <optional>
#include <utility>

namespace ginnel {

/// Wraps an error for conversion to a Result, like std::unexpected.
template <class E>
class Fail {
 public:
  /// Wraps `error`.
  constexpr explicit Fail(E error) : error_(std::move(error)) {}
  /// Returns the error.
  constexpr const E& error() const& { return error_; }
  /// Moves the error out.
  constexpr E&& error() && { return std::move(error_); }

 private:
  E error_;
};

namespace detail {
template <class E>
[[noreturn]] void raise_bad_result(const E& error) {
  if constexpr (requires { error.raise(); }) error.raise();
  std::abort();
}
}  // namespace detail

/// Either a value of type T or an error of type E. See result.h.
template <class T, class E>
class [[nodiscard]] Result {
 public:
  using value_type = T;  ///< The type held on success.
  using error_type = E;  ///< The type held on failure.

  /// Constructs a successful result.
  constexpr Result(T value) : value_(std::in_place, std::move(value)) {}
  /// Constructs a failed result.
  template <class G>
  constexpr Result(Fail<G> fail) : error_(std::in_place, std::move(fail).error()) {}

  /// Returns true on success.
  constexpr bool has_value() const { return value_.has_value(); }
  /// Same as has_value().
  constexpr explicit operator bool() const { return has_value(); }
  /// Returns the value. Throws or aborts on an error.
  constexpr T& value() & {
    require_value();
    return *value_;
  }
  /// Returns the value. Throws or aborts on an error.
  constexpr const T& value() const& {
    require_value();
    return *value_;
  }
  /// Moves the value out. Throws or aborts on an error.
  constexpr T&& value() && {
    require_value();
    return std::move(*value_);
  }
  /// Accesses the value. Requires has_value().
  constexpr T& operator*() & { return *value_; }
  /// Accesses the value. Requires has_value().
  constexpr const T& operator*() const& { return *value_; }
  /// Moves the value out. Requires has_value().
  constexpr T&& operator*() && { return std::move(*value_); }
  /// Accesses the value. Requires has_value().
  constexpr T* operator->() { return &*value_; }
  /// Accesses the value. Requires has_value().
  constexpr const T* operator->() const { return &*value_; }
  /// Returns the error. Requires that has_value() is false.
  constexpr const E& error() const { return *error_; }
  /// Returns the value, or `fallback` on an error.
  template <class U>
  constexpr T value_or(U&& fallback) const& {
    return has_value() ? **this : static_cast<T>(std::forward<U>(fallback));
  }

 private:
  constexpr void require_value() const {
    if (!has_value()) detail::raise_bad_result(error());
  }
  // Exactly one is set. A std::variant for each T would take much longer to compile.
  std::optional<T> value_;
  std::optional<E> error_;
};

/// The result of an operation that returns no value.
template <class E>
class [[nodiscard]] Result<void, E> {
 public:
  using value_type = void;  ///< The type held on success.
  using error_type = E;     ///< The type held on failure.

  constexpr Result() = default;
  /// Constructs a failed result.
  template <class G>
  constexpr Result(Fail<G> fail) : error_(std::in_place, std::move(fail).error()) {}

  /// Returns true on success.
  constexpr bool has_value() const { return !error_.has_value(); }
  /// Same as has_value().
  constexpr explicit operator bool() const { return has_value(); }
  /// Throws or aborts on an error.
  constexpr void value() const {
    if (!has_value()) detail::raise_bad_result(error());
  }
  /// Returns the error. Requires that has_value() is false.
  constexpr const E& error() const { return *error_; }

 private:
  std::optional<E> error_;
};

}  // namespace ginnel
