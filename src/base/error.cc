#include <ginnel/error.h>

#include <array>

namespace ginnel {
namespace {

struct ErrcInfo {
  Errc code;
  std::string_view name;
  int exit;
};

constexpr std::array kErrcTable = {
    ErrcInfo{Errc::kUsage, "E_USAGE", 2},
    ErrcInfo{Errc::kFile, "E_FILE", 2},
    ErrcInfo{Errc::kNotRunning, "E_NOT_RUNNING", 3},
    ErrcInfo{Errc::kPermission, "E_PERMISSION", 4},
    ErrcInfo{Errc::kTokenMalformed, "E_TOKEN_MALFORMED", 4},
    ErrcInfo{Errc::kTokenInvalid, "E_TOKEN_INVALID", 4},
    ErrcInfo{Errc::kTokenUsed, "E_TOKEN_USED", 4},
    ErrcInfo{Errc::kTokenExpired, "E_TOKEN_EXPIRED", 4},
    ErrcInfo{Errc::kTokenRevoked, "E_TOKEN_REVOKED", 4},
    ErrcInfo{Errc::kKeyUnreadable, "E_KEY_UNREADABLE", 4},
    ErrcInfo{Errc::kKeyFileMode, "E_KEY_FILE_MODE", 4},
    ErrcInfo{Errc::kSharedSecret, "E_SHARED_SECRET", 1},
    ErrcInfo{Errc::kSecretWeak, "E_SECRET_WEAK", 7},
    ErrcInfo{Errc::kUnknownPeer, "E_UNKNOWN_PEER", 5},
    ErrcInfo{Errc::kUnknownKey, "E_UNKNOWN_KEY", 5},
    ErrcInfo{Errc::kConflict, "E_CONFLICT", 1},
    ErrcInfo{Errc::kHubUnreachable, "E_HUB_UNREACHABLE", 6},
    ErrcInfo{Errc::kUnreachable, "E_UNREACHABLE", 6},
    ErrcInfo{Errc::kNoSubscriber, "E_NO_SUBSCRIBER", 6},
    ErrcInfo{Errc::kTimeout, "E_TIMEOUT", 6},
    ErrcInfo{Errc::kConfigSyntax, "E_CONFIG_SYNTAX", 7},
    ErrcInfo{Errc::kConfigKey, "E_CONFIG_KEY", 7},
    ErrcInfo{Errc::kConfigValue, "E_CONFIG_VALUE", 7},
    ErrcInfo{Errc::kNoQuorum, "E_NO_QUORUM", 9},
    ErrcInfo{Errc::kNotMaster, "E_NOT_MASTER", 9},
    ErrcInfo{Errc::kPortBusy, "E_PORT_BUSY", 1},
    ErrcInfo{Errc::kAddressInUse, "E_ADDRESS_IN_USE", 1},
    ErrcInfo{Errc::kNameClash, "E_NAME_CLASH", 1},
    ErrcInfo{Errc::kNotAHub, "E_NOT_A_HUB", 1},
    ErrcInfo{Errc::kAlreadyRunning, "E_ALREADY_RUNNING", 1},
    ErrcInfo{Errc::kNameTaken, "E_NAME_TAKEN", 1},
    ErrcInfo{Errc::kWrongApp, "E_WRONG_APP", 1},
    ErrcInfo{Errc::kReplyFailed, "E_REPLY_FAILED", 1},
    ErrcInfo{Errc::kDenied, "E_DENIED", 1},
    ErrcInfo{Errc::kExists, "E_EXISTS", 1},
    ErrcInfo{Errc::kWrongNetwork, "E_WRONG_NETWORK", 4},
    ErrcInfo{Errc::kHubName, "E_HUB_NAME", 6},
    ErrcInfo{Errc::kClock, "E_CLOCK", 6},
    ErrcInfo{Errc::kHandshake, "E_HANDSHAKE", 6},
    ErrcInfo{Errc::kCertificate, "E_CERTIFICATE", 4},
    ErrcInfo{Errc::kRevoked, "E_REVOKED", 4},
    ErrcInfo{Errc::kDuplicateIdentity, "E_DUPLICATE_IDENTITY", 4},
    ErrcInfo{Errc::kVersion, "E_VERSION", 1},
    ErrcInfo{Errc::kNotServed, "E_NOT_SERVED", 6},
    ErrcInfo{Errc::kRefused, "E_REFUSED", 6},
    ErrcInfo{Errc::kWouldBlock, "E_WOULD_BLOCK", 1},
    ErrcInfo{Errc::kTooLarge, "E_TOO_LARGE", 1},
    ErrcInfo{Errc::kClosed, "E_CLOSED", 1},
    ErrcInfo{Errc::kCancelled, "E_CANCELLED", 1},
    ErrcInfo{Errc::kNotJoined, "E_NOT_JOINED", 1},
    ErrcInfo{Errc::kNoTun, "E_NO_TUN", 1},
    ErrcInfo{Errc::kLimit, "E_LIMIT", 1},
    ErrcInfo{Errc::kUnavailable, "E_UNAVAILABLE", 6},
    ErrcInfo{Errc::kOutcomeUnknown, "E_OUTCOME_UNKNOWN", 10},
    ErrcInfo{Errc::kFenced, "E_FENCED", 1},
    ErrcInfo{Errc::kInternal, "E_INTERNAL", 1},
};

constexpr const ErrcInfo& find_errc_info(Errc code) {
  for (const ErrcInfo& info : kErrcTable) {
    if (info.code == code) return info;
  }
  return kErrcTable.back();
}

}  // namespace

std::string_view code_name(Errc code) { return find_errc_info(code).name; }
int exit_code(Errc code) { return find_errc_info(code).exit; }

BadResult::BadResult(Error error)
    : std::runtime_error(std::string(code_name(error.code)) + ": " + error.text +
                         (error.hint.empty() ? "" : " (hint: " + error.hint + ")")),
      error_(std::move(error)) {}

}  // namespace ginnel
