// Connects a Sender and a Receiver directly, with in-memory drivers.
#include <gtest/gtest.h>

#include <map>

#include "apps/file_transfer/protocol/path_rules.h"
#include "apps/file_transfer/protocol/receiver.h"
#include "apps/file_transfer/protocol/sender.h"
#include "base/rng.h"

namespace ginnel::file_transfer {
namespace {

std::string random_content(std::size_t size, std::uint64_t seed = 1) {
  std::string out(size, '\0');
  Rng rng = Rng::from_seed(seed);
  rng.fill(std::as_writable_bytes(std::span(out)));
  return out;
}

crypto::Sha256 hash_of(std::string_view bytes) { return crypto::Sha256().update(bytes_of(bytes)); }

// The receiver's files, by path.
using Files = std::map<std::string, std::string>;

// A Receiver with a synchronous driver.
class Inbox {
 public:
  explicit Inbox(Files& files) : files_(files) {}

  Receiver core;
  std::size_t disk_space = ~std::size_t{0};  // bytes until the disk is full

  void process_events() {
    while (auto event = core.poll_event()) std::visit([&](auto& one) { on(one); }, *event);
  }

 private:
  std::string path(const std::string& name) const {
    return offer_.directory.empty() ? name : offer_.directory + "/" + name;
  }
  std::string& part() { return files_[path(part_name(offer_.name))]; }
  void on(Receiver::Offered& offered) {
    offer_ = offered.offer;
    const auto found = files_.find(path(offer_.name));
    if (found == files_.end() || offer_.replace || !offer_.tree.empty()) {
      const auto size = std::min<std::size_t>(part().size(), offer_.size);
      return core.accept(size, hash_of(std::string_view(part()).substr(0, size)));
    }
    if (found->second.size() != offer_.size)
      return core.reject({RejectCode::kExists, "other content"});
    core.report_existing(hash_of(found->second).digest());
  }
  void on(Receiver::Started& started) { part().resize(started.offset); }
  void on(Receiver::Content& content) {
    if (content.bytes.size() > disk_space)
      return core.reject({RejectCode::kFile, "no space left on device"});
    disk_space -= content.bytes.size();
    part() += as_string_view(content.bytes);
    core.on_written();
  }
  void on(Receiver::Complete& complete) {
    EXPECT_EQ(hash_of(part()).digest(), complete.digest);
    files_[path(offer_.name)] = part();
    files_.erase(path(part_name(offer_.name)));
    core.done();
  }
  void on(Receiver::ChecksumFailed&) { files_.erase(path(part_name(offer_.name))); }

  Files& files_;
  Offer offer_;
};

// A Sender with an in-memory file.
class Sink {
 public:
  Sender core;
  std::string content;
  std::vector<Sender::Done> done;
  std::vector<Rejection> rejected;
  std::uint64_t start_offset = 0;
  std::uint64_t pushed = 0;  // bytes actually sent

  void offer(Offer offer, std::string bytes) {
    content = std::move(bytes);
    offer.size = content.size();
    core.offer(std::move(offer));
  }
  void process_events() {
    while (auto event = core.poll_event()) std::visit([&](auto& one) { on(one); }, *event);
    while (const std::size_t wanted = core.send_capacity()) {
      core.push(bytes_of(content).subspan(at_, wanted));
      at_ += wanted;
      pushed += wanted;
    }
    if (core.all_pushed()) core.end();
  }

 private:
  void on(Sender::HashRequest& hash) {
    core.handle_hashed(hash_of(std::string_view(content).substr(0, hash.size)));
  }
  void on(Sender::Started& begin) { start_offset = at_ = begin.offset; }
  void on(Sender::Done& one) { done.push_back(one); }
  void on(Sender::Rejected& one) { rejected.push_back(one.rejection); }

  std::uint64_t at_ = 0;
};

// Transfers `step` bytes at a time, until idle or `until` bytes are acknowledged.
struct Wire {
  Sink& out;
  Inbox& in;
  std::size_t step = 1000;
  ByteVector to_receiver{};

  bool exchange() {
    out.process_events();
    ByteVector buffer(step);
    const std::size_t sent = out.core.poll_transmit(buffer);
    to_receiver.insert(to_receiver.end(), buffer.begin(),
                       buffer.begin() + static_cast<std::ptrdiff_t>(sent));
    const std::size_t consumed = in.core.handle_stream_data(to_receiver).value_or(0);
    to_receiver.erase(to_receiver.begin(),
                      to_receiver.begin() + static_cast<std::ptrdiff_t>(consumed));
    in.process_events();
    const std::size_t back = in.core.poll_transmit(buffer);
    EXPECT_TRUE(out.core.handle_stream_data(ConstBytes(buffer).first(back)));
    return sent + consumed + back > 0;
  }
  void run(std::uint64_t until = ~std::uint64_t{0}) {
    while (out.core.acknowledged() < until && exchange()) continue;
    out.process_events();
  }
};

TEST(TransferOptions, DeliversFileWithAnyChunkSize) {
  for (const std::size_t step : {1u, 3u, 4096u, 1u << 20}) {
    for (const std::size_t size : {0u, 1u, 65536u, 65537u, 200'000u}) {
      if (step < 10 && size > 100'000) continue;
      Files files;
      Inbox in(files);
      Sink out;
      const std::string content = random_content(size);
      out.offer({.name = "a", .directory = "sub"}, content);
      Wire{out, in, step}.run();
      EXPECT_EQ(files, (Files{{"sub/a", content}})) << step << " " << size;
      ASSERT_EQ(out.done.size(), 1u) << step << " " << size;
      EXPECT_EQ(out.done[0].digest, hash_of(content).digest());
      EXPECT_EQ(out.core.acknowledged(), size);
      EXPECT_TRUE(out.core.idle() && in.core.idle());
    }
  }
}

TEST(TransferOptions, SendsMultipleFilesOnOneStream) {
  Files files;
  Inbox in(files);
  Sink out;
  for (const std::string name : {"a", "b", "c"}) {
    out.offer({.name = name}, random_content(1000, name[0]));
    Wire{out, in}.run();
  }
  EXPECT_EQ(out.done.size(), 3u);
  EXPECT_EQ(files.size(), 3u);
}

TEST(TransferOptions, ResumesFromPartialFile) {
  constexpr std::size_t kSize = 3 << 20;
  const std::string content = random_content(kSize);
  Files files;
  {
    Inbox in(files);
    Sink out;
    out.offer({.name = "a"}, content);
    Wire{out, in}.run(1 << 20);
    EXPECT_TRUE(out.done.empty());
  }
  const std::size_t part = files.at(part_name("a")).size();
  ASSERT_GE(part, std::size_t{1} << 20);
  Inbox in(files);
  Sink out;
  out.offer({.name = "a"}, content);
  Wire{out, in}.run();
  EXPECT_EQ(out.start_offset, part);
  EXPECT_EQ(out.pushed, kSize - part);
  EXPECT_EQ(files, (Files{{"a", content}}));
}

TEST(TransferOptions, RestartsIfPartialFileDiffers) {
  const std::string content = random_content(100'000);
  Files files{{part_name("a"), random_content(50'000, 2)}};
  Inbox in(files);
  Sink out;
  out.offer({.name = "a"}, content);
  Wire{out, in}.run();
  EXPECT_EQ(out.start_offset, 0u);
  EXPECT_EQ(files, (Files{{"a", content}}));
}

TEST(TransferOptions, TruncatesOversizedPartialFile) {
  const std::string content = random_content(1000);
  Files files{{part_name("a"), content + "more"}};
  Inbox in(files);
  Sink out;
  out.offer({.name = "a"}, content);
  Wire{out, in}.run();
  EXPECT_EQ(out.pushed, 0u);
  EXPECT_EQ(files, (Files{{"a", content}}));
}

TEST(TransferOptions, SkipsIdenticalFile) {
  const std::string content = random_content(1000);
  for (const bool replace : {false, true}) {
    Files files{{"a", content}};
    Inbox in(files);
    Sink out;
    out.offer({.replace = replace, .name = "a"}, content);
    Wire{out, in}.run();
    ASSERT_EQ(out.done.size(), 1u);
    EXPECT_TRUE(out.done[0].already_present);
    EXPECT_EQ(out.pushed, 0u);
    EXPECT_EQ(out.core.acknowledged(), content.size());
  }
}

TEST(TransferOptions, OverwritesOnlyWithReplaceFlag) {
  const std::string content = random_content(1000);
  for (const std::string& old : {random_content(1000, 2), random_content(999), std::string()}) {
    Files files{{"a", old}};
    Inbox in(files);
    Sink out;
    out.offer({.name = "a"}, content);
    Wire{out, in}.run();
    ASSERT_EQ(out.rejected.size(), 1u);
    EXPECT_EQ(out.rejected[0].code, RejectCode::kExists);
    EXPECT_EQ(files, (Files{{"a", old}}));
    out.offer({.replace = true, .name = "a"}, content);
    Wire{out, in}.run();
    EXPECT_EQ(out.rejected.size(), 1u);
    EXPECT_EQ(files, (Files{{"a", content}}));
  }
}

// A sender may guess file names, so it learns only whether the receiver has the same content.
TEST(TransferOptions, DoesNotRevealDigestOfExistingFile) {
  Files files{{"secret", "1234"}};
  Inbox in(files);
  ByteVector offer;
  append(Offer{.size = 4, .name = "secret"}, offer);
  ASSERT_TRUE(in.core.handle_stream_data(offer));
  in.process_events();
  ByteVector response(1000);
  const std::size_t size = in.core.poll_transmit(response);
  EXPECT_EQ(size, MessageHeader::kBytes);  // HAVE, without a body
  ByteVector guess;
  append(End{hash_of("0000").digest()}, guess);
  ASSERT_TRUE(in.core.handle_stream_data(guess));
  EXPECT_EQ(response[0], static_cast<std::byte>(Type::kHave));
  ASSERT_GT(in.core.poll_transmit(response), 0u);
  EXPECT_EQ(response[0], static_cast<std::byte>(Type::kRefused));
}

TEST(TransferOptions, PipelinesSmallFiles) {
  Files files{{"same", "same"}, {"other", "another content"}};
  Inbox in(files);
  Sink out;
  for (const std::string name : {"a", "same", "b", "other", "c"})
    out.core.offer_whole({.name = name}, bytes_of(name));
  EXPECT_EQ(out.core.in_flight(), 5u);
  EXPECT_FALSE(out.core.idle());
  Wire{out, in, 7}.run();
  EXPECT_TRUE(out.core.idle());
  ASSERT_EQ(out.done.size(), 4u);
  EXPECT_FALSE(out.done[0].already_present);
  EXPECT_TRUE(out.done[1].already_present);
  EXPECT_EQ(out.done[2].digest, hash_of("b").digest());
  ASSERT_EQ(out.rejected.size(), 1u);
  EXPECT_EQ(out.rejected[0].code, RejectCode::kExists);
  EXPECT_EQ(files.at("c"), "c");
  out.offer({.name = "large"}, random_content(200'000));  // the stream is still usable
  Wire{out, in}.run();
  EXPECT_EQ(files.at("large"), random_content(200'000));
}

TEST(TransferOptions, InvalidOfferNeverReachesDriver) {
  Files files;
  Inbox in(files);
  Sink out;
  out.offer({.name = "a", .directory = "../up"}, "content");
  Wire{out, in}.run();
  ASSERT_EQ(out.rejected.size(), 1u);
  EXPECT_EQ(out.rejected[0].code, RejectCode::kDenied);
  EXPECT_TRUE(files.empty());
  out.offer({.name = "a"}, "content");  // the stream is still usable
  Wire{out, in}.run();
  EXPECT_EQ(files, (Files{{"a", "content"}}));
}

TEST(TransferOptions, ReportsFullDiskAndContinues) {
  Files files;
  Inbox in(files);
  Sink out;
  in.disk_space = 300'000;
  out.offer({.name = "a"}, random_content(1 << 20));
  Wire{out, in, 100'000}.run();
  ASSERT_EQ(out.rejected.size(), 1u);
  EXPECT_EQ(out.rejected[0], (Rejection{RejectCode::kFile, "no space left on device"}));
  EXPECT_FALSE(files.at(part_name("a")).empty());  // retained for resuming
  in.disk_space = 1000;
  out.offer({.name = "b"}, "content");
  Wire{out, in, 100'000}.run();
  EXPECT_EQ(files.at("b"), "content");
}

TEST(TransferOptions, DiscardsFileOnChecksumMismatch) {
  Files files;
  Inbox in(files);
  Sink out;
  out.offer({.name = "a"}, "content");
  Wire wire{out, in};
  while (files.empty()) ASSERT_TRUE(wire.exchange());
  ByteVector bytes;
  append(Start{0}, bytes);
  append_data(bytes_of("cOntent"), bytes);
  append(End{hash_of("content").digest()}, bytes);
  for (ConstBytes rest = bytes; !rest.empty();) {
    rest = rest.subspan(in.core.handle_stream_data(rest).value());
    in.process_events();
  }
  EXPECT_TRUE(files.empty());
  ByteVector back(1000);
  const std::size_t size = in.core.poll_transmit(back);
  EXPECT_NE(as_string_view(ConstBytes(back).first(size)).find("checksum"), std::string_view::npos);
}

TEST(TransferOptions, NeverAcknowledgesUnwrittenBytes) {
  Files files;
  Inbox in(files);
  Sink out;
  out.offer({.name = "a"}, random_content(1 << 20));
  Wire wire{out, in, 50'000};
  std::uint64_t last = 0;
  while (wire.exchange()) {
    EXPECT_GE(out.core.acknowledged(), last);
    EXPECT_LE(out.core.acknowledged(), in.core.written());
    last = out.core.acknowledged();
  }
  EXPECT_EQ(last, std::uint64_t{1} << 20);
}

TEST(TransferOptions, ReceiverBlocksWhileEventIsPending) {
  Receiver receiver;
  ByteVector bytes;
  append(Offer{.size = 1, .name = "a"}, bytes);
  const std::size_t first = bytes.size();
  append(Start{0}, bytes);
  EXPECT_EQ(receiver.handle_stream_data(bytes).value(), first);
  EXPECT_EQ(receiver.handle_stream_data(ConstBytes(bytes).subspan(first)).value(), 0u);
  ASSERT_TRUE(receiver.poll_event());
  EXPECT_EQ(receiver.handle_stream_data(ConstBytes(bytes).subspan(first)).value(), 0u);
  receiver.accept(0, {});
  EXPECT_EQ(receiver.handle_stream_data(ConstBytes(bytes).subspan(first)).value(),
            bytes.size() - first);
}

TEST(TransferOptions, KeepaliveDoesNotChangeSenderState) {
  Receiver receiver;
  Sender sender;
  sender.offer({.size = 1, .name = "a"});
  ByteVector buffer(1000);
  const std::size_t sent = sender.poll_transmit(buffer);
  ASSERT_TRUE(receiver.handle_stream_data(ConstBytes(buffer).first(sent)));
  receiver.send_keepalive();
  receiver.send_keepalive();  // coalesced
  const std::size_t back = receiver.poll_transmit(buffer);
  EXPECT_EQ(back, MessageHeader::kBytes + sizeof(std::uint64_t));
  EXPECT_TRUE(sender.handle_stream_data(ConstBytes(buffer).first(back)));
  EXPECT_EQ(sender.acknowledged(), 0u);
  EXPECT_FALSE(sender.poll_event());
}

TEST(TransferOptions, RejectsUnknownVersionWithoutReset) {
  Receiver receiver;
  ByteVector bytes;
  append(Offer{.size = 1, .name = "a"}, bytes);
  bytes[MessageHeader::kBytes] = std::byte{9};
  EXPECT_TRUE(receiver.handle_stream_data(bytes));
  ByteVector buffer(1000);
  const std::size_t size = receiver.poll_transmit(buffer);
  const auto rejection =
      parse_rejection(ConstBytes(buffer).first(size).subspan(MessageHeader::kBytes));
  ASSERT_TRUE(rejection);
  EXPECT_EQ(rejection->code, RejectCode::kVersion);
}

TEST(TransferOptions, UnexpectedMessagesAreProtocolErrors) {
  const auto to_receiver = [](auto... parts) {
    Receiver receiver;
    ByteVector bytes;
    (append(parts, bytes), ...);
    return receiver.handle_stream_data(bytes).has_value();
  };
  EXPECT_FALSE(to_receiver(Start{0}));
  EXPECT_FALSE(to_receiver(End{}));
  EXPECT_FALSE(to_receiver(Take{}));
  const auto to_sender = [](bool offered, auto... parts) {
    Sender sender;
    if (offered) sender.offer({.size = 10, .name = "a"});
    ByteVector bytes;
    (append(parts, bytes), ...);
    return sender.handle_stream_data(bytes).has_value();
  };
  EXPECT_FALSE(to_sender(false, Take{}));
  EXPECT_FALSE(to_sender(false, Written{}));
  EXPECT_FALSE(to_sender(false, Rejection{}));
  EXPECT_FALSE(to_sender(true, Take{11, {}}));        // beyond the file size
  EXPECT_FALSE(to_sender(true, Take{}, Written{1}));  // more than was sent
  EXPECT_FALSE(to_sender(true, Take{}, Take{}));
  EXPECT_FALSE(to_sender(true, Start{0}));
  EXPECT_TRUE(to_sender(true, Take{}, Rejection{}));
}

TEST(TransferOptions, UnproposedStartOffsetIsProtocolError) {
  for (const std::uint64_t offset : {0u, 1u, 2u, 3u}) {
    Receiver receiver;
    ByteVector bytes;
    append(Offer{.size = 3, .name = "a"}, bytes);
    ASSERT_TRUE(receiver.handle_stream_data(bytes));
    ASSERT_TRUE(receiver.poll_event());
    receiver.accept(2, hash_of("he"));
    bytes.clear();
    append(Start{offset}, bytes);
    EXPECT_EQ(receiver.handle_stream_data(bytes).has_value(), offset == 0 || offset == 2);
  }
}

TEST(TransferOptions, ExcessContentIsProtocolError) {
  Files files;
  Inbox in(files);
  const auto feed = [&](const ByteVector& bytes) {
    const bool good = in.core.handle_stream_data(bytes).has_value();
    in.process_events();
    return good;
  };
  ByteVector offer;
  append(Offer{.size = 3, .name = "a"}, offer);
  EXPECT_TRUE(feed(offer));
  ByteVector start;
  append(Start{0}, start);
  EXPECT_TRUE(feed(start));
  ByteVector data;
  append_data(bytes_of("four"), data);
  EXPECT_FALSE(feed(data));
}

}  // namespace
}  // namespace ginnel::file_transfer
