/// @file
/// Node identifiers. An Id is `S` (hub) or `C` (peer) followed by a version 8 UUID (RFC 9562). The
/// UUID is derived from the node's identity key, so an Id cannot be spoofed.
///
/// @code
///   auto id = ginnel::Id::parse("C0190c3f2-6f3a-8c1d-9e2b-0011223344ff");
///   id->text();
/// @endcode
///
/// Id is a copyable, ordered, hashable value type. Only text() allocates.
#pragma once
#include <ginnel/export.h>
#include <ginnel/require_cxx20.h>

#include <array>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>

namespace ginnel {

/// A node's role. The value is the first letter of its Id.
enum class Role : std::uint8_t { kPeer = 'C', kHub = 'S' };

/// A node identifier. See id.h.
class GINNEL_EXPORT Id {
 public:
  using Uuid = std::array<std::uint8_t, 16>;    ///< A UUID in binary form.
  static constexpr std::size_t kTextSize = 37;  ///< Role letter plus 36-character UUID.

  /// Constructs the nil Id, which identifies no node.
  constexpr Id() = default;
  /// Constructs an Id from its parts.
  constexpr Id(Role role, const Uuid& uuid) : role_(role), uuid_(uuid) {}

  /// Parses the string form; the UUID is case-insensitive. Returns nullopt if it is malformed.
  static std::optional<Id> parse(std::string_view text);

  /// Returns the node's role.
  constexpr Role role() const { return role_; }
  /// Returns true if the node is a hub.
  constexpr bool is_hub() const { return role_ == Role::kHub; }
  /// Returns true if the UUID is all zeros.
  constexpr bool is_nil() const { return uuid_ == Uuid{}; }
  /// Returns the UUID.
  constexpr const Uuid& uuid() const { return uuid_; }
  /// Returns the string form, which parse() accepts.
  std::string text() const;

  /// Orders by role, then by UUID.
  friend constexpr auto operator<=>(const Id&, const Id&) = default;

 private:
  Role role_ = Role::kPeer;
  Uuid uuid_{};
};

/// The parameter type of calls that name a peer. It converts from an Id, and from any string with a
/// name, an Id's text or a selector such as `@master`. Like std::string_view, it borrows a string.
class PeerRef {
 public:
  /// Refers to `text`, which must outlive this object.
  template <class Text>
    requires std::is_convertible_v<const Text&, std::string_view>
  PeerRef(const Text& text) : text_(text) {}
  /// Equivalent to `id.text()`, which this object stores.
  PeerRef(const Id& id) : id_text_(id.text()) {}

  /// Returns the text, which is valid for as long as this object.
  std::string_view text() const { return id_text_.empty() ? text_ : std::string_view(id_text_); }

 private:
  std::string_view text_;
  std::string id_text_;
};

}  // namespace ginnel

/// Allows Id as a key in unordered containers.
template <>
struct std::hash<ginnel::Id> {
  /// The UUID is already a hash, so eight of its bytes suffice.
  std::size_t operator()(const ginnel::Id& id) const noexcept {
    std::size_t out = 0;
    for (std::size_t i = 0; i < sizeof out; ++i) out = out << 8 | id.uuid()[i + 8];
    return out;
  }
};
