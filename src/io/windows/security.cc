#include "io/windows/security.h"

namespace ginnel::io {
namespace {

class ProcessUser {
 public:
  ProcessUser() {
    HANDLE token = nullptr;
    if (!::OpenProcessToken(::GetCurrentProcess(), TOKEN_QUERY, &token)) return;
    DWORD size = 0;
    ::GetTokenInformation(token, TokenUser, &buffer_, sizeof buffer_, &size);
    ::CloseHandle(token);
  }
  ProcessUser(const ProcessUser&) = delete;

  // Null on failure.
  PSID sid() const { return buffer_.user.User.Sid; }
  bool trusts(PSID other) const {
    return sid() && other &&
           (::EqualSid(other, sid()) || ::IsWellKnownSid(other, WinLocalSystemSid) ||
            ::IsWellKnownSid(other, WinBuiltinAdministratorsSid) ||
            ::IsWellKnownSid(other, WinCreatorOwnerRightsSid));
  }

 private:
  struct {
    TOKEN_USER user;
    BYTE sid[SECURITY_MAX_SID_SIZE];
  } buffer_{};
};

bool grants_to_others(ACCESS_ALLOWED_ACE& entry, const ProcessUser& user) {
  constexpr ACCESS_MASK kSensitive = FILE_READ_DATA | FILE_WRITE_DATA | FILE_APPEND_DATA |
                                     GENERIC_READ | GENERIC_WRITE | GENERIC_ALL | WRITE_DAC |
                                     WRITE_OWNER;
  const ACE_HEADER& header = entry.Header;
  if (header.AceType == ACCESS_DENIED_ACE_TYPE || (header.AceFlags & INHERIT_ONLY_ACE))
    return false;
  if (header.AceType != ACCESS_ALLOWED_ACE_TYPE) return true;  // such as a conditional entry
  return (entry.Mask & kSensitive) != 0 && !user.trusts(&entry.SidStart);
}

}  // namespace

LocalMemory make_security_descriptor(FileMode mode) {
  const ProcessUser user;
  PSECURITY_DESCRIPTOR descriptor = nullptr;
  if (char* text = nullptr; user.sid() && ::ConvertSidToStringSidA(user.sid(), &text)) {
    const LocalMemory owner(text, ::LocalFree);
    const std::string sid = text;
    // SDDL: P blocks inheritance from the parent, FA is full access, and WD is everyone.
    const std::string sddl = "O:" + sid + "D:P(A;" + (mode & 0100 ? "OICI" : "") + ";FA;;;" + sid +
                             ")" + (is_private_mode(mode) ? "" : "(A;;FR;;;WD)");
    ::ConvertStringSecurityDescriptorToSecurityDescriptorA(sddl.c_str(), SDDL_REVISION_1,
                                                           &descriptor, nullptr);
  }
  if (!descriptor) errno = EACCES;
  return {descriptor, ::LocalFree};
}

bool is_private(const Fd& file) {
  PSID owner = nullptr;
  ACL* list = nullptr;
  PSECURITY_DESCRIPTOR descriptor = nullptr;
  if (::GetSecurityInfo(to_handle(file.get()), SE_FILE_OBJECT,
                        OWNER_SECURITY_INFORMATION | DACL_SECURITY_INFORMATION, &owner, nullptr,
                        &list, nullptr, &descriptor) != ERROR_SUCCESS)
    return false;
  const LocalMemory memory(descriptor, ::LocalFree);
  const ProcessUser user;
  if (!list || !user.trusts(owner)) return false;  // without a list, as on FAT, all have access
  for (DWORD i = 0; i < list->AceCount; ++i) {
    void* entry = nullptr;
    if (!::GetAce(list, i, &entry) ||
        grants_to_others(*static_cast<ACCESS_ALLOWED_ACE*>(entry), user))
      return false;
  }
  return true;
}

}  // namespace ginnel::io
