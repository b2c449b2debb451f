#include "transfer/wire.h"

#include <gtest/gtest.h>

#include "base/testing/vectors.h"
#include "transfer/folder_list.h"

namespace ginnel::transfer {
namespace {

constexpr std::uint64_t kNumber = 0x0102030405060708;

Offer hello() {
  return {.replace = true,
          .mode = 0644,
          .size = 5,
          .transfer = kNumber,
          .name = "hello.txt",
          .folder = "in",
          .tree = "src"};
}

template <class... Args>
ByteVector message(const Args&... args) {
  ByteVector out;
  append(args..., out);
  return out;
}

crypto::Digest of_hello() { return crypto::sha256({bytes_of("hello")}); }

std::map<std::string, ByteVector> messages() {
  std::map<std::string, ByteVector> out;
  out["OFFER of hello.txt, 5 bytes, mode 0644, folder \"in\", in \"src\", replacing"] =
      message(hello());
  out["TAKE, nothing of it is there"] = message(Take{0, crypto::sha256({})});
  out["TAKE, 2 bytes of it are there"] = message(Take{2, crypto::sha256({bytes_of("he")})});
  append_have(out["HAVE"]);
  out["START at 2"] = message(Start{2});
  append_data(bytes_of("llo"), out["DATA \"llo\""]);
  out["WRITTEN 5"] = message(Written{5});
  out["END of \"hello\""] = message(End{of_hello()});
  append_done(out["DONE"]);
  out["REFUSED, it exists"] = message(Refusal{Why::kExists, "other content"});
  return out;
}

// docs/wire/ginnel.md section 18.
TEST(TransferWire, WritesTheBytesOfTheDocument) {
  const auto vectors = testing::read_vectors(GINNEL_TESTDATA "/vectors.txt");
  for (const auto& [name, bytes] : messages()) {
    const auto found = vectors.find(name);
    EXPECT_TRUE(found != vectors.end() && found->second == to_hex(bytes))
        << testing::vector_text(name, bytes);
  }
}

TEST(TransferWire, TheDocumentQuotesTheVectors) {
  const auto text = testing::read_text_file(GINNEL_TESTDATA "/vectors.txt");
  const auto document = testing::read_text_file(GINNEL_TESTDATA "/../../../docs/wire/ginnel.md");
  ASSERT_FALSE(text.empty());
  EXPECT_NE(document.find(text), std::string::npos);
}

ConstBytes body_of(const ByteVector& message) {
  return ConstBytes(message).subspan(MessageHeader::kBytes);
}

TEST(TransferWire, WhatIsWrittenIsReadBack) {
  EXPECT_EQ(parse_offer(body_of(message(hello()))).value(), hello());
  const Offer least{.size = ~std::uint64_t{0}, .name = std::string(255, '\xff')};
  EXPECT_EQ(parse_offer(body_of(message(least))).value(), least);
  EXPECT_EQ(parse_start(body_of(message(Start{kNumber})))->offset, kNumber);
  EXPECT_EQ(parse_end(body_of(message(End{of_hello()})))->digest, of_hello());
  const auto take = parse_take(body_of(message(Take{kNumber, of_hello()})));
  EXPECT_EQ(take->offset, kNumber);
  EXPECT_EQ(take->digest, of_hello());
  EXPECT_EQ(parse_written(body_of(message(Written{kNumber})))->offset, kNumber);
  const Refusal refusal{Why::kVersion, "why"};
  EXPECT_EQ(parse_refusal(body_of(message(refusal))).value(), refusal);
}

// Each parser with the body of its message.
template <class Parse>
void expect_only_whole(const ByteVector& message, Parse parse) {
  const ConstBytes body = body_of(message);
  for (std::size_t size = 0; size < body.size(); ++size) {
    const auto cut = parse(body.first(size));
    ASSERT_FALSE(cut) << size;
    EXPECT_EQ(cut.error(), Drop::kTooShort) << size;
  }
  ByteVector longer = to_vector(body);
  longer.push_back(std::byte{0});
  ASSERT_FALSE(parse(longer));
  EXPECT_EQ(parse(longer).error(), Drop::kTrailing);
}

TEST(TransferWire, EveryTruncationAndEveryByteMoreIsRefused) {
  expect_only_whole(message(hello()), parse_offer);
  expect_only_whole(message(Start{1}), parse_start);
  expect_only_whole(message(End{}), parse_end);
  expect_only_whole(message(Take{}), parse_take);
  expect_only_whole(message(Written{1}), parse_written);
  expect_only_whole(message(Refusal{Why::kFile, "x"}), parse_refusal);
}

Drop offer_with(std::size_t at, std::uint8_t value) {
  ByteVector body = to_vector(body_of(message(hello())));
  body[at] = std::byte{value};
  const auto parsed = parse_offer(body);
  return parsed ? Drop::kCount : parsed.error();
}

TEST(TransferWire, AnOfferHoldsNothingThatItsFieldsDoNotAllow) {
  EXPECT_EQ(offer_with(0, 2), Drop::kBadVersion);
  EXPECT_EQ(offer_with(1, 2), Drop::kBadField);  // a flag that nobody knows
  EXPECT_EQ(offer_with(2, 4), Drop::kBadField);  // a kind that nobody knows
  EXPECT_EQ(offer_with(4, 2), Drop::kBadField);  // set-user-id and the like
  ByteVector nameless = to_vector(body_of(message(Offer{.name = "x"})));
  nameless[21] = std::byte{0};
  nameless.erase(nameless.begin() + 23);
  ASSERT_FALSE(parse_offer(nameless));
  EXPECT_EQ(parse_offer(nameless).error(), Drop::kBadField);
}

TEST(TransferWire, AReasonIsCutAndAnUnknownWhyRefused) {
  const auto long_one = message(Refusal{Why::kFile, std::string(1000, 'x')});
  EXPECT_EQ(parse_refusal(body_of(long_one))->reason.size(), kReasonBytesMax);
  for (const int why : {0, 7, 255}) {
    ByteVector body = to_vector(body_of(long_one));
    body[0] = static_cast<std::byte>(why);
    ASSERT_FALSE(parse_refusal(body));
    EXPECT_EQ(parse_refusal(body).error(), Drop::kBadField);
  }
}

TEST(TransferWire, AFoldersListIsReadBackAndNeverBeyondItsEnd) {
  const std::vector<FolderRow> rows{{5, of_hello(), "hello.txt"}, {0, {}, ".git"}};
  ByteVector list;
  for (const FolderRow& row : rows) append(row, list);
  EXPECT_EQ(parse_folder_list(list).value(), rows);
  EXPECT_EQ(parse_folder_list({}).value(), std::vector<FolderRow>());
  const std::size_t first = list.size() - (8 + 32 + 2 + 4);
  for (std::size_t size = 1; size < list.size(); ++size)
    EXPECT_EQ(parse_folder_list(ConstBytes(list).first(size)).has_value(), size == first) << size;
}

TEST(TransferWire, AHeaderThatAnnouncesTooMuchIsRefusedBeforeItsBody) {
  const auto parse = [](std::uint8_t type, std::size_t size) {
    std::array<std::byte, MessageHeader::kBytes> bytes{};
    Writer w(bytes);
    w.u8(type).u24le(static_cast<std::uint32_t>(size));
    const auto header = MessageHeader::parse(bytes);
    return header ? Drop::kCount : header.error();
  };
  EXPECT_EQ(parse(0x03, kDataBytesMax), Drop::kCount);
  EXPECT_EQ(parse(0x03, kDataBytesMax + 1), Drop::kTooLong);
  EXPECT_EQ(parse(0x84, 1), Drop::kTooLong);
  EXPECT_EQ(parse(0x01, 1 << 20), Drop::kTooLong);
  EXPECT_EQ(parse(0x00, 0), Drop::kBadType);
  EXPECT_EQ(parse(0x05, 0), Drop::kBadType);
  EXPECT_EQ(parse(0x86, 0), Drop::kBadType);
}

}  // namespace
}  // namespace ginnel::transfer
