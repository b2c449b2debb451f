/// @file
/// Error codes and the Error type. Each code corresponds to one `E_…` code of the CLI, which
/// explains it with, for example, `ginnel help E_HUB_UNREACHABLE`.
///
/// Error allocates for its strings, so it is not used on hot paths.
#pragma once
#include <ginnel/export.h>
#include <ginnel/result.h>

#include <cstdint>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace ginnel {

/// Error codes.
enum class Errc : std::uint8_t {
  kUsage,              ///< Invalid argument or call; nothing was done.
  kFile,               ///< A file could not be read or written.
  kNotRunning,         ///< No daemon is running for this state directory.
  kPermission,         ///< Permission denied by the OS; state is unchanged.
  kTokenMalformed,     ///< The token cannot be parsed.
  kTokenInvalid,       ///< The token is unknown to the hub.
  kTokenUsed,          ///< The token has already been used by other nodes.
  kTokenExpired,       ///< The token has expired.
  kTokenRevoked,       ///< The token was revoked.
  kKeyUnreadable,      ///< A key file is corrupt or unreadable.
  kKeyFileMode,        ///< A key file is readable by other users.
  kSharedSecret,       ///< Not supported in a shared-secret network.
  kSecretWeak,         ///< The shared secret is too weak.
  kUnknownPeer,        ///< No peer has this name or Id.
  kUnknownKey,         ///< Shared data: no such key.
  kConflict,           ///< Shared data: the current version is not the expected one.
  kHubUnreachable,     ///< No hub responded at any of its addresses.
  kUnreachable,        ///< The peer is unreachable; the message was not sent.
  kNoSubscriber,       ///< The peer is reachable but has no subscriber on this channel.
  kTimeout,            ///< Timed out; the message may or may not have arrived.
  kConfigSyntax,       ///< ginnel.toml is not valid TOML.
  kConfigKey,          ///< Unknown configuration key.
  kConfigValue,        ///< A configuration value has the wrong type or is out of range.
  kNoQuorum,           ///< No Master: a majority of the hubs is unreachable.
  kNotMaster,          ///< The Master changed during the call.
  kPortBusy,           ///< The port is in use by another process.
  kAddressInUse,       ///< The address range is already in use on this host.
  kNameClash,          ///< Two Ids claim the same name or address.
  kNotAHub,            ///< The operation requires a hub.
  kAlreadyRunning,     ///< A daemon is already using this state directory.
  kNameTaken,          ///< Gossip: a live member already has this name.
  kWrongApp,           ///< Gossip: the cluster runs a different application.
  kReplyFailed,        ///< The remote handler failed.
  kDenied,             ///< The receiver denied the request.
  kExists,             ///< Already exists with different content.
  kWrongNetwork,       ///< The certificate or token belongs to another network.
  kHubName,            ///< A hub's host name does not resolve.
  kClock,              ///< The clock skew to the hub is too large.
  kHandshake,          ///< The hub is reachable but rejects this node's handshake.
  kCertificate,        ///< The hub rejects this node's certificate.
  kRevoked,            ///< This node has been revoked.
  kDuplicateIdentity,  ///< Another machine is using the same identity.
  kVersion,            ///< The remote protocol version is incompatible.
  kNotServed,          ///< The peer does not serve this port or channel.
  kRefused,            ///< Connection refused by the remote side.
  kWouldBlock,         ///< The send window is full; wait for the writable event.
  kTooLarge,           ///< The message exceeds the size limit.
  kClosed,             ///< The node or channel is closed.
  kCancelled,          ///< Canceled by the caller.
  kNotJoined,          ///< The state directory has no identity.
  kNoTun,              ///< No TUN device; messaging still works.
  kLimit,              ///< A fixed limit was reached; the text names it.
  kUnavailable,        ///< The key-value store is unreachable or stopped; nothing was written.
  kOutcomeUnknown,     ///< The write may have been applied, or may still be.
  kFenced,             ///< A newer fencing token has written the key; nothing was written.
  kInternal,           ///< A bug in Ginnel.
};

/// Returns the name of the code, such as "E_HUB_UNREACHABLE".
GINNEL_EXPORT std::string_view code_name(Errc code);
/// Returns the CLI exit code for this error (see docs/reference/errors.md).
GINNEL_EXPORT int exit_code(Errc code);

/// What a program can do about an error. The values are in ginnel/remedy.h; 0 means none.
enum class Remedy : std::uint16_t;

/// Returns the stable name of a remedy, such as "diagnose_peer". Returns "" for Remedy::kNone and
/// for unknown values.
GINNEL_EXPORT std::string_view remedy_name(Remedy remedy);

/// An error: a code and a remedy for programs, and their explanation for people.
struct GINNEL_EXPORT Error {
  /// An internal error without a text.
  Error() = default;
  /// An error without a text.
  explicit Error(Errc errc) : code(errc) {}
  /// An error whose advice, if any, names no command and no call.
  Error(Errc errc, std::string what, std::string advice = {}, std::uint32_t application = 0)
      : code(errc), text(std::move(what)), hint(std::move(advice)), application_code(application) {}
  /// An error with a remedy. The library fills in the hint before it returns the error.
  Error(Errc errc, std::string what, Remedy action, std::vector<std::string> arguments = {})
      : code(errc), text(std::move(what)), remedy(action), remedy_arguments(std::move(arguments)) {}
  /// An error with the hint and the remedy of `cause`.
  Error(Errc errc, std::string what, const Error& cause)
      : code(errc),
        text(std::move(what)),
        hint(cause.hint),
        remedy(cause.remedy),
        remedy_arguments(cause.remedy_arguments) {}

  Errc code = Errc::kInternal;  ///< Identifies the error for programs.
  std::string text;             ///< What failed, and why.
  std::string hint;             ///< Suggested fix in words, which may change; may be empty.
  /// With kReplyFailed, the code that the responder passed to Request::fail(), or else 0.
  std::uint32_t application_code = 0;
  Remedy remedy{};  ///< The fix, if a program can act on it, or else Remedy::kNone.
  std::vector<std::string> remedy_arguments;  ///< At most 3; see the remedy for their meaning.

  /// Replaces the hint and the remedy with `advice`.
  void set_hint(std::string advice) {
    *this = {code, std::move(text), std::move(advice), application_code};
  }
  /// Replaces the hint and the remedy with `action`.
  void set_remedy(Remedy action, std::vector<std::string> arguments = {}) {
    hint.clear();
    remedy = action;
    remedy_arguments = std::move(arguments);
  }

  /// Throws this error as a BadResult. In a program without exceptions, that terminates it.
  [[noreturn]] void raise() const;
};

/// Thrown by Result::value() on an error. This is the only exception type in the API.
class GINNEL_EXPORT BadResult : public std::runtime_error {
 public:
  /// Wraps `error`. what() is "E_CODE: text (hint: ...)".
  explicit BadResult(Error error);
  /// Returns the wrapped error.
  const Error& error() const { return error_; }

 private:
  Error error_;
};

}  // namespace ginnel
