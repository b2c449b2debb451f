#include "local_api/http/http_client.h"

#include <gtest/gtest.h>

#include "local_api/http/error_document.h"

namespace ginnel::local_api {
namespace {

using Lines = std::vector<std::string>;

Lines read_all(ResponseReader& reader) {
  Lines out;
  while (auto text = reader.next()) out.push_back(*std::move(text));
  return out;
}

TEST(FormatRequest, WritesHeadersAndBody) {
  EXPECT_EQ(format_request({"POST", "/v1/log", "{}"}),
            "POST /v1/log HTTP/1.1\r\nHost: ginnel\r\nContent-Type: application/json\r\n"
            "Content-Length: 2\r\n\r\n{}");
  EXPECT_NE(format_request({"GET", "/"}, true).find("\r\nGinnel-Notes: yes\r\n"),
            std::string::npos);
}

TEST(ResponseReader, ReturnsBodyOnceComplete) {
  const std::string all = "HTTP/1.1 200 OK\r\ncontent-LENGTH: 7\r\n\r\n{\"v\":1}";
  ResponseReader reader;
  for (const char byte : std::string_view(all).substr(0, all.size() - 1)) {
    reader.feed({&byte, 1});
    EXPECT_EQ(reader.next(), std::nullopt);
  }
  EXPECT_TRUE(reader.has_started());
  EXPECT_FALSE(reader.is_complete());
  reader.feed("}");
  EXPECT_EQ(read_all(reader), Lines{"{\"v\":1}"});
  EXPECT_TRUE(reader.is_complete());
}

TEST(ResponseReader, CollectsNotesFromInterimResponses) {
  ResponseReader reader;
  reader.feed("HTTP/1.1 102 Processing\r\nGinnel-Note: Bob is down\r\n\r\n");
  EXPECT_FALSE(reader.has_started());
  EXPECT_EQ(reader.take_notes(), Lines{"Bob is down"});
  reader.feed("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}");
  EXPECT_EQ(read_all(reader), Lines{"{}"});
  EXPECT_TRUE(reader.take_notes().empty());
}

TEST(ResponseReader, StreamsLinesAndCountsMissed) {
  ResponseReader reader;
  reader.feed("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\na\n\r\n");
  EXPECT_EQ(read_all(reader), Lines{"a\n"});
  const std::string gap = missed_document(7);
  reader.feed("12\r\n" + gap + "\r\n2\r\nb\n\r\n");
  ASSERT_EQ(gap.size(), 0x12u);
  EXPECT_EQ(read_all(reader), Lines{"b\n"});
  EXPECT_EQ(reader.take_missed(), 7u);
  EXPECT_EQ(reader.take_missed(), 0u);
  EXPECT_FALSE(reader.is_complete());
  reader.feed("0\r\n\r\n");
  EXPECT_TRUE(read_all(reader).empty());
  EXPECT_TRUE(reader.is_complete());
}

TEST(ResponseReader, ReportsDaemonError) {
  const std::string text = error_document({Errc::kUnknownPeer, "who is bob?", "ginnel peers"});
  ResponseReader reader;
  reader.feed("HTTP/1.1 404 Not Found\r\nContent-Length: " + std::to_string(text.size()) +
              "\r\n\r\n" + text);
  EXPECT_FALSE(reader.has_started());
  EXPECT_TRUE(read_all(reader).empty());
  ASSERT_TRUE(reader.error());
  EXPECT_EQ(reader.error()->code, Errc::kUnknownPeer);
}

TEST(ResponseReader, SupportsConnectionReuse) {
  ResponseReader reader;
  reader.feed("HTTP/1.1 409 Conflict\r\nContent-Length: 2\r\n\r\n{}");
  EXPECT_TRUE(read_all(reader).empty());
  EXPECT_TRUE(reader.error());
  reader.reset();
  reader.feed("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n[]");
  EXPECT_EQ(read_all(reader), Lines{"[]"});
  EXPECT_FALSE(reader.error());
}

TEST(ResponseReader, RejectsMalformedResponses) {
  const std::string oversized(ResponseReader::kHeadBytesMax + 1, 'x');
  for (const std::string& bytes :
       {std::string("SSH-2.0-x\r\n\r\n"), std::string("HTTP/1.1 \r\n\r\n"),
        std::string("HTTP/1.1 200 OK\r\nContent-Length: -1\r\n\r\n"),
        std::string("HTTP/1.1 200 OK\r\nContent-Length: 99999999999\r\n\r\n"),
        std::string("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n"), oversized}) {
    ResponseReader reader;
    reader.feed(bytes);
    EXPECT_TRUE(read_all(reader).empty());
    ASSERT_TRUE(reader.error()) << bytes.substr(0, 60);
    EXPECT_EQ(reader.error()->code, Errc::kInternal);
  }
}

}  // namespace
}  // namespace ginnel::local_api
