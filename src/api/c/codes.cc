// C error codes. These are mapped explicitly because the order of Errc is not stable.
#include <algorithm>
#include <array>

#include "api/c/handles.h"

namespace ginnel::c {
namespace {

// Indexed by code - 1. Append only.
constexpr std::array kCodes{Errc::kUsage,          Errc::kFile,           Errc::kNotRunning,
                            Errc::kPermission,     Errc::kTokenMalformed, Errc::kTokenInvalid,
                            Errc::kTokenUsed,      Errc::kTokenExpired,   Errc::kTokenRevoked,
                            Errc::kKeyUnreadable,  Errc::kKeyFileMode,    Errc::kSharedSecret,
                            Errc::kSecretWeak,     Errc::kUnknownPeer,    Errc::kHubUnreachable,
                            Errc::kUnreachable,    Errc::kNoSubscriber,   Errc::kTimeout,
                            Errc::kConfigSyntax,   Errc::kConfigKey,      Errc::kConfigValue,
                            Errc::kNoQuorum,       Errc::kNotMaster,      Errc::kPortBusy,
                            Errc::kAddressInUse,   Errc::kNameClash,      Errc::kNotAHub,
                            Errc::kAlreadyRunning, Errc::kNameTaken,      Errc::kWrongApp,
                            Errc::kReplyFailed,    Errc::kDenied,         Errc::kExists,
                            Errc::kWrongNetwork,   Errc::kNotServed,      Errc::kRefused,
                            Errc::kWouldBlock,     Errc::kTooLarge,       Errc::kClosed,
                            Errc::kCancelled,      Errc::kNotJoined,      Errc::kNoTun,
                            Errc::kUnknownKey,     Errc::kConflict,       Errc::kInternal,
                            Errc::kHubName,        Errc::kClock,          Errc::kHandshake,
                            Errc::kCertificate,    Errc::kRevoked,        Errc::kDuplicateIdentity,
                            Errc::kVersion,        Errc::kLimit,          Errc::kUnavailable,
                            Errc::kOutcomeUnknown, Errc::kFenced};
static_assert(kCodes.size() == GINNEL_E_FENCED);

// `out` must be zero-initialized, which provides the NUL terminator.
template <std::size_t Size>
void copy_truncated(char (&out)[Size], std::string_view text) {
  std::memcpy(out, text.data(), std::min(text.size(), Size - 1));
}

}  // namespace

int to_c_code(Errc code) {
  const auto it = std::ranges::find(kCodes, code);
  return it == kCodes.end() ? GINNEL_E_INTERNAL : static_cast<int>(it - kCodes.begin()) + 1;
}

Errc to_errc(int code) {
  if (code < 1 || static_cast<std::size_t>(code) > kCodes.size()) return Errc::kReplyFailed;
  return kCodes[static_cast<std::size_t>(code) - 1];
}

ginnel_error to_c_error(const Error& error) {
  ginnel_error out = GINNEL_ERROR_INIT;
  out.code = to_c_code(error.code);
  copy_truncated(out.name, code_name(error.code));
  copy_truncated(out.text, error.text);
  copy_truncated(out.hint, error.hint);
  out.application_code = error.application_code;
  copy_truncated(out.remedy, remedy_name(error.remedy));
  for (const std::string& argument : error.remedy_arguments) {
    if (out.remedy_argument_count == std::size(out.remedy_arguments)) break;
    copy_truncated(out.remedy_arguments[out.remedy_argument_count++], argument);
  }
  return out;
}

int set_error(ginnel_error* out, const Error& error) { return copy_error(out, to_c_error(error)); }

int copy_error(ginnel_error* out, ginnel_error full) {
  if (out && out->size >= sizeof out->size) {
    full.size = out->size;  // preserve the caller's size
    std::memcpy(out, &full, std::min(out->size, sizeof full));
  }
  return full.code;
}

int usage_error(ginnel_error* out, const char* text) {
  return set_error(out, {Errc::kUsage, text, "see ginnel_c.h"});
}

}  // namespace ginnel::c

extern "C" const char* ginnel_code_name(int code) {
  using namespace ginnel;
  if (code == GINNEL_OK) return "OK";
  const bool is_code = code >= 1 && code <= static_cast<int>(c::kCodes.size());
  return code_name(is_code ? c::to_errc(code) : Errc::kInternal).data();  // string literal
}
extern "C" const char* ginnel_version(void) { return GINNEL_VERSION; }
extern "C" int ginnel_abi_version(void) { return GINNEL_ABI_VERSION; }
