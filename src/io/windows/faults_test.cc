// Interference by firewalls and other users.
#include <gtest/gtest.h>

#include "io/clock.h"
#include "io/poller.h"
#include "io/testing/temporary_directory.h"
#include "io/timer.h"
#include "io/windows/security.h"

namespace ginnel::io {
namespace {

TEST(WindowsTimer, RepeatsALostNotification) {
  const auto timer = Timer::make().value();
  timer->set(now());
  ASSERT_TRUE(wait_readable(timer->fd(), 20s));
  char lost = 0;
  ASSERT_EQ(::recv(timer->fd(), &lost, 1, 0), 1);
  EXPECT_TRUE(wait_readable(timer->fd(), 20s));
}

TEST(WindowsFile, RejectsASecretThatOthersCanWrite) {
  const TemporaryDirectory directory;
  const auto path = directory.path() / "secret";
  ASSERT_EQ(create_private_file(path, bytes_of("x")), 0);
  ASSERT_TRUE(read_file(path, {.secret = true}));
  // Keeps the user's entry, and lets everyone write.
  char* text = nullptr;
  ASSERT_TRUE(::ConvertSecurityDescriptorToStringSecurityDescriptorA(
      make_security_descriptor(0600).get(), SDDL_REVISION_1, DACL_SECURITY_INFORMATION, &text,
      nullptr));
  const LocalMemory text_memory(text, ::LocalFree);
  const std::string sddl = std::string(text) + "(A;;FW;;;WD)";
  PSECURITY_DESCRIPTOR descriptor = nullptr;
  ASSERT_TRUE(::ConvertStringSecurityDescriptorToSecurityDescriptorA(sddl.c_str(), SDDL_REVISION_1,
                                                                     &descriptor, nullptr));
  const LocalMemory descriptor_memory(descriptor, ::LocalFree);
  ASSERT_TRUE(::SetFileSecurityW(path.c_str(), DACL_SECURITY_INFORMATION, descriptor));
  const auto secret = read_file(path, {.secret = true});
  ASSERT_FALSE(secret);
  EXPECT_EQ(secret.error().code, Errc::kKeyFileMode);
}

}  // namespace
}  // namespace ginnel::io
