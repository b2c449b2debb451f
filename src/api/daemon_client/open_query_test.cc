// An answer of the daemon is read correctly, whatever pieces it arrives in.
#include "api/daemon_client/open_query.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "runtime/control/error_document.h"

namespace ginnel::runtime {
namespace {

// The test plays the daemon.
class OpenQueryTest : public ::testing::Test {
 protected:
  void SetUp() override {
    std::string name = (std::filesystem::temp_directory_path() / "ginnel-q-XXXXXX").string();
    ASSERT_NE(::mkdtemp(name.data()), nullptr);
    dir_ = name;
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    socket().string().copy(address.sun_path, sizeof address.sun_path - 1);
    const io::Fd listener(::socket(AF_UNIX, SOCK_STREAM, 0));
    ASSERT_EQ(bind(listener.get(), reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
    ASSERT_EQ(listen(listener.get(), 1), 0);
    query_.emplace(OpenQuery::send(socket(), {"POST", "/v1/sub", "{}"}).value());
    daemon_ = io::Fd(accept(listener.get(), nullptr, nullptr));
  }
  void TearDown() override { std::filesystem::remove_all(dir_); }
  std::filesystem::path socket() const { return dir_ / "s"; }

  // Sends these bytes and returns the lines that are then complete.
  std::vector<std::string> after(std::string_view bytes) {
    EXPECT_EQ(::send(daemon_.get(), bytes.data(), bytes.size(), 0),
              static_cast<ssize_t>(bytes.size()));
    return look();
  }
  std::vector<std::string> look() {
    std::vector<std::string> out;
    query_->receive();
    while (auto text = query_->next()) out.push_back(*std::move(text));
    return out;
  }

  std::filesystem::path dir_;
  io::Fd daemon_;
  std::optional<OpenQuery> query_;
};

using Texts = std::vector<std::string>;

TEST_F(OpenQueryTest, ItSaysWhatIsAsked) {
  char got[256] = "";
  ASSERT_GT(recv(daemon_.get(), got, sizeof got - 1, 0), 0);
  EXPECT_TRUE(std::string_view(got).starts_with("POST /v1/sub HTTP/1.1\r\n"));
  EXPECT_TRUE(std::string_view(got).ends_with("Content-Length: 2\r\n\r\n{}"));
}

TEST_F(OpenQueryTest, ALineIsThereOnceItsLastByteHasCome) {
  const std::string all =
      "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\none\n\r\nA\r\n123456789\n\r\n";
  Texts lines;
  for (std::size_t i = 0; i < all.size(); ++i) {
    const Texts now = after(std::string_view(all).substr(i, 1));
    EXPECT_EQ(now.empty(), i + 1 != all.find("A\r\n") && i + 1 != all.size()) << i;
    lines.insert(lines.end(), now.begin(), now.end());
  }
  EXPECT_EQ(lines, (Texts{"one\n", "123456789\n"}));
  EXPECT_FALSE(query_->error());
  EXPECT_EQ(after("0\r\n\r\n"), Texts{});
  EXPECT_EQ(query_->error().value().code, Errc::kNotRunning);
}

TEST_F(OpenQueryTest, ADocumentComesOnce) {
  EXPECT_EQ(after("HTTP/1.1 200 OK\r\ncontent-length: 7\r\n\r\n{\"v\""), Texts{});
  EXPECT_TRUE(query_->has_begun());
  EXPECT_EQ(after(":1}"), Texts{"{\"v\":1}"});
}

TEST_F(OpenQueryTest, AnErrorIsTheDaemonsOwn) {
  const std::string text = control_api::error_document({Errc::kDenied, "no", ""});
  EXPECT_EQ(after("HTTP/1.1 403 Forbidden\r\nContent-Length: " + std::to_string(text.size()) +
                  "\r\n\r\n" + text),
            Texts{});
  EXPECT_EQ(query_->error().value().code, Errc::kDenied);
  EXPECT_FALSE(query_->has_begun());
}

TEST_F(OpenQueryTest, ADaemonThatGoesEndsIt) {
  EXPECT_EQ(after("HTTP/1.1 200 OK\r\n"), Texts{});
  EXPECT_FALSE(query_->error());
  daemon_.close();
  EXPECT_EQ(look(), Texts{});
  EXPECT_EQ(query_->error().value().code, Errc::kNotRunning);
}

TEST_F(OpenQueryTest, WhatTheDaemonLeftOutIsCounted) {
  const std::string gap = control_api::missed_document(7) + "\n";
  EXPECT_EQ(after("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n13\r\n" + gap +
                  "\r\n4\r\nnew\n\r\n"),
            Texts{"new\n"});
  EXPECT_EQ(query_->take_missed(), 7u);
  EXPECT_EQ(query_->take_missed(), 0u);
}

TEST_F(OpenQueryTest, WhatIsNoAnswerOfOursEndsIt) {
  EXPECT_EQ(after("220 mail.example ESMTP\r\n\r\n"), Texts{});
  EXPECT_EQ(query_->error().value().code, Errc::kInternal);
}

}  // namespace
}  // namespace ginnel::runtime
