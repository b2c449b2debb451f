// Tests `send` and `recv` without nodes: a stream in memory connects the two sides, and the files
// are real.
#include <gtest/gtest.h>
#include <sys/resource.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <deque>
#include <thread>

#include "cli/files/inbox.h"
#include "cli/files/shipment.h"
#include "cli/files/test_folder.h"

namespace ginnel::cli {
namespace {

using namespace std::chrono_literals;

// Both directions of one stream. Their size is limited, as in a real stream.
class Line {
 public:
  static constexpr std::size_t kWindowBytes = 100'000;

  std::mutex mutex;
  std::condition_variable changed;
  std::array<std::deque<std::byte>, 2> toward{};
  std::array<bool, 2> finished{};
  bool broken = false;
  std::uint64_t left = ~std::uint64_t{0};  // the stream breaks after so many bytes
};

class LineEnd final : public ByteStream {
 public:
  LineEnd(std::shared_ptr<Line> line, std::size_t side) : line_(std::move(line)), side_(side) {}
  ~LineEnd() override { reset(); }

  Result<std::size_t, Error> write(ConstBytes bytes) override {
    const std::lock_guard lock(line_->mutex);
    auto& queue = line_->toward[1 - side_];
    std::size_t size = std::min(bytes.size(), Line::kWindowBytes - queue.size());
    if (size >= line_->left) line_->broken = true;
    if (line_->broken) return Fail(Error{Errc::kUnreachable, "broken", ""});
    if (size == 0) return Fail(Error{Errc::kWouldBlock, "", ""});
    line_->left -= size;
    queue.insert(queue.end(), bytes.begin(), bytes.begin() + static_cast<std::ptrdiff_t>(size));
    line_->changed.notify_all();
    return size;
  }
  Result<std::size_t, Error> read(Bytes room) override {
    const std::lock_guard lock(line_->mutex);
    auto& queue = line_->toward[side_];
    const auto size = static_cast<std::ptrdiff_t>(std::min(room.size(), queue.size()));
    std::copy_n(queue.begin(), size, room.begin());
    queue.erase(queue.begin(), queue.begin() + size);
    line_->changed.notify_all();
    if (size > 0) return static_cast<std::size_t>(size);
    if (line_->finished[1 - side_]) return std::size_t{0};
    return Fail(Error{line_->broken ? Errc::kUnreachable : Errc::kWouldBlock, "", ""});
  }
  void finish() override {
    const std::lock_guard lock(line_->mutex);
    line_->finished[side_] = true;
    line_->changed.notify_all();
  }
  void reset() override {
    const std::lock_guard lock(line_->mutex);
    line_->broken = true;
    line_->changed.notify_all();
  }
  void wait(Nanoseconds limit) override {
    std::unique_lock lock(line_->mutex);
    line_->changed.wait_for(lock, std::min<Nanoseconds>(limit, 5ms));
  }

 private:
  const std::shared_ptr<Line> line_;
  const std::size_t side_;
};

std::string content_of(std::size_t size) {
  std::string out(size, '\0');
  std::uint32_t state = 1;
  for (char& c : out) c = static_cast<char>((state = state * 1664525 + 1013904223) >> 24);
  return out;
}

class Files : public testing::Test {
 protected:
  ~Files() override { stop_receiving(); }

  void receive(Inbox::Limits limits = {}) {
    inbox_.emplace(there_.open(), limits, [this](const ReceivedFile& file) {
      received_.push_back(file.from + " " + file.path + " " + std::to_string(file.size));
      return true;
    });
  }
  void stop_receiving() {
    if (inbox_) inbox_->close(0s);
    for (std::thread& thread : threads_) thread.join();
    threads_.clear();
    inbox_.reset();
  }
  // Each stream breaks after this number of bytes; the last one never breaks.
  std::deque<std::uint64_t> breaks_;
  OpenStream open() {
    return [this](Nanoseconds) -> Result<std::unique_ptr<ByteStream>, Error> {
      ++opened_;
      if (!inbox_) return Fail(Error{Errc::kNotServed, "nobody serves the channel", ""});
      auto line = std::make_shared<Line>();
      if (!breaks_.empty()) {
        line->left = breaks_.front();
        breaks_.pop_front();
      }
      threads_.emplace_back([this, line] {
        LineEnd end(line, 1);
        inbox_->serve({"alice", allowed_}, end);
      });
      return std::unique_ptr<ByteStream>(std::make_unique<LineEnd>(line, 0));
    };
  }
  OutgoingFiles::Options options() {
    return {.peer = "bob", .transfer = ++transfer_, .timeout = 60s, .give_up = 60s};
  }
  // Short times, for tests in which no receiver answers.
  OutgoingFiles::Options impatient() {
    return {.peer = "bob", .transfer = ++transfer_, .timeout = 150ms, .give_up = 350ms};
  }
  Result<SentFile, Error> send(const std::string& name, OutgoingFiles::Options options) {
    const auto arrived = send_all({name}, std::move(options));
    if (failures_.empty()) return arrived.at(0).sent;
    return Fail(failures_.front());
  }
  std::vector<Shipment::Arrival> send_all(const std::vector<std::string>& names,
                                          OutgoingFiles::Options options) {
    std::vector<Shipment::Arrival> out;
    OutgoingFiles files(open(), std::move(options),
                        [this](const Source&, std::uint64_t acknowledged) {
                          progress_.push_back(acknowledged);
                          if (on_progress_) on_progress_(acknowledged);
                        });
    Shipment shipment(files, [&](const Shipment::Arrival& arrival) { out.push_back(arrival); });
    for (const std::string& name : names) shipment.send((here_ / name).string());
    shipment.end();
    files.finish();
    failures_ = shipment.failures();
    return out;
  }
  std::vector<Shipment::Arrival> send_all(const std::vector<std::string>& names) {
    return send_all(names, options());
  }
  Result<SentFile, Error> send(const std::string& name) { return send(name, options()); }
  // Runs `work` once, when a part of a large file has arrived.
  void on_the_way(std::function<void()> work) {
    on_progress_ = [work = std::move(work), done = false](std::uint64_t acknowledged) mutable {
      if (acknowledged >= 500'000 && !std::exchange(done, true)) work();
    };
  }
  Errc code(const Result<SentFile, Error>& sent) {
    return sent ? Errc::kInternal : sent.error().code;
  }

  TestFolder here_;
  TestFolder there_;
  std::optional<Inbox> inbox_;
  std::vector<std::thread> threads_;
  std::vector<std::string> received_;
  std::vector<std::uint64_t> progress_;
  std::function<void(std::uint64_t)> on_progress_;
  std::vector<Error> failures_;  // the failures of the last send
  bool allowed_ = true;
  int opened_ = 0;
  std::uint64_t transfer_ = 0;
};

TEST_F(Files, ArriveWithTheirContentAndAreTold) {
  receive();
  here_.write("a", content_of(1'000'000));
  here_.write("empty", "");
  const auto sent = send("a");
  ASSERT_TRUE(sent) << sent.error().text;
  EXPECT_EQ(sent->digest, crypto::sha256({bytes_of(content_of(1'000'000))}));
  ASSERT_TRUE(send("empty"));
  stop_receiving();
  EXPECT_EQ(there_.names(), (std::set<std::string>{"a", "empty"}));
  EXPECT_EQ(there_.read("a"), content_of(1'000'000));
  EXPECT_EQ(received_, (std::vector<std::string>{"alice a 1000000", "alice empty 0"}));
}

// docs/cli.md: "percent `NN%` of bytes acknowledged".
TEST_F(Files, ProgressIsWhatTheReceiverHasWritten) {
  receive();
  here_.write("a", content_of(3'000'000));
  std::uint64_t last = 0;
  on_progress_ = [&](std::uint64_t acknowledged) {
    EXPECT_GE(acknowledged, last);
    last = acknowledged;
    if (acknowledged == 0 || acknowledged == 3'000'000) return;
    EXPECT_GE(std::filesystem::file_size(there_ / ".a.ginnel-part"), acknowledged);
  };
  ASSERT_TRUE(send("a"));
  EXPECT_EQ(last, 3'000'000u);
  EXPECT_GT(std::set<std::uint64_t>(progress_.begin(), progress_.end()).size(), 5u);
}

TEST_F(Files, GoOnWhereTheyWereWhenTheStreamBreaks) {
  receive();
  here_.write("a", content_of(3'000'000));
  breaks_ = {1'000'000, 50, 1'500'000};
  const auto sent = send("a");
  ASSERT_TRUE(sent) << sent.error().text;
  EXPECT_EQ(opened_, 4);
  EXPECT_EQ(there_.read("a"), content_of(3'000'000));
  // The file is reported only once, although three streams broke.
  EXPECT_EQ(received_.size(), 1u);
}

// docs/cli.md: "a later `send` of the same file goes on where the part ends".
TEST_F(Files, ALaterSendGoesOnWhereThePartEnds) {
  receive();
  here_.write("a", content_of(3'000'000));
  std::atomic<bool> stop = false;
  on_progress_ = [&](std::uint64_t acknowledged) { stop = acknowledged >= 1'000'000; };
  auto interrupted = options();
  interrupted.interrupted = [&] { return stop.load(); };
  EXPECT_EQ(code(send("a", interrupted)), Errc::kCancelled);
  stop_receiving();
  EXPECT_EQ(there_.names(), (std::set<std::string>{".a.ginnel-part"}));
  receive();
  on_progress_ = {};
  const auto sent = send("a");
  ASSERT_TRUE(sent) << sent.error().text;
  EXPECT_GE(sent->resumed, 1'000'000u);
  EXPECT_EQ(there_.read("a"), content_of(3'000'000));
}

TEST_F(Files, APartOfAnotherFileIsNotGoneOnWith) {
  receive();
  here_.write("a", content_of(300'000));
  there_.write(".a.ginnel-part", std::string(200'000, 'x'));
  const auto sent = send("a");
  ASSERT_TRUE(sent) << sent.error().text;
  EXPECT_EQ(sent->resumed, 0u);
  EXPECT_EQ(there_.read("a"), content_of(300'000));
}

TEST_F(Files, WithoutAReceiverTheSenderWaitsAndSaysSo) {
  here_.write("a", "content");
  EXPECT_EQ(code(send("a", impatient())), Errc::kNoSubscriber);
}

// docs/cli.md: "`send` outlives (…) a receiver that is gone for up to 60 s (`--give-up S`)".
TEST_F(Files, AReceiverThatIsGoneForTooLongIsGivenUp) {
  receive();
  here_.write("a", content_of(3'000'000));
  std::thread gone;
  on_progress_ = [&](std::uint64_t acknowledged) {
    if (acknowledged < 500'000 || gone.joinable()) return;
    gone = std::thread([&] { inbox_->close(0s); });
  };
  EXPECT_EQ(code(send("a", impatient())), Errc::kTimeout);
  gone.join();
}

TEST_F(Files, AnotherFileOfTheNameIsKeptUnlessBothSidesWantItReplaced) {
  receive();
  here_.write("a", "new content");
  there_.write("a", "old content");
  auto wanted = options();
  wanted.replace = true;
  EXPECT_EQ(code(send("a", wanted)), Errc::kDenied);
  EXPECT_EQ(there_.read("a"), "old content");
  stop_receiving();
  receive({.replace = true});
  EXPECT_EQ(code(send("a")), Errc::kExists);
  EXPECT_EQ(there_.names(), (std::set<std::string>{"a"}));
  EXPECT_EQ(there_.read("a"), "old content");
  auto forced = options();
  forced.replace = true;
  ASSERT_TRUE(send("a", forced));
  EXPECT_EQ(there_.read("a"), "new content");
  const auto again = send("a");
  ASSERT_TRUE(again);
  EXPECT_TRUE(again->was_there);
  stop_receiving();
  EXPECT_EQ(received_.size(), 1u);  // an equal file is not reported again
}

TEST_F(Files, FoldersAreMadeBelowTheReceiversAndNowhereElse) {
  receive();
  here_.write("a", "content");
  auto into = options();
  into.folder = "x/y";
  ASSERT_TRUE(send("a", into));
  EXPECT_EQ(there_.read("x/y/a"), "content");
  for (const std::string folder : {"/tmp", "..", "x/../.."}) {
    into.folder = folder;
    EXPECT_EQ(code(send("a", into)), Errc::kDenied) << folder;
  }
}

TEST_F(Files, AFileThatChangesWhileItIsSentIsNotDelivered) {
  receive();
  here_.write("a", content_of(3'000'000));
  on_the_way([&] { here_.write("a", std::string(3'000'000, 'x')); });
  const auto sent = send("a");
  ASSERT_EQ(code(sent), Errc::kFile);
  EXPECT_NE(sent.error().text.find("changed"), std::string::npos);
  EXPECT_EQ(there_.names().count("a"), 0u);
  on_progress_ = {};
  ASSERT_TRUE(send("a"));
  EXPECT_EQ(there_.read("a"), std::string(3'000'000, 'x'));
}

TEST_F(Files, AFileThatShrinksWhileItIsSentIsNotDelivered) {
  receive();
  here_.write("a", content_of(3'000'000));
  on_the_way([&] { std::filesystem::resize_file(here_ / "a", 600'000); });
  EXPECT_EQ(code(send("a")), Errc::kFile);
  EXPECT_EQ(there_.names().count("a"), 0u);
}

// A log file grows in this way.
TEST_F(Files, AFileThatGrowsWhileItIsSentArrivesAsItWasWhenItsTurnCame) {
  receive();
  here_.write("a", content_of(3'000'000));
  on_the_way([&] { std::ofstream(here_ / "a", std::ios::app) << "more"; });
  ASSERT_TRUE(send("a"));
  EXPECT_EQ(there_.read("a"), content_of(3'000'000));
}

TEST_F(Files, AFileThatDoesNotKnowItsSizeArrivesWithItsContent) {
  receive();
  const Source source = Source::open("/proc/self/stat").value();
  EXPECT_GT(source.size(), 0u);
  std::ifstream in("/proc/version");
  const std::string version(std::istreambuf_iterator<char>(in), {});
  ASSERT_FALSE(version.empty());
  std::filesystem::create_symlink("/proc/version", here_ / "version");
  ASSERT_TRUE(send("version"));
  EXPECT_EQ(there_.read("version"), version);
}

TEST_F(Files, OfManyFilesEachIsOpenedWhenItsTurnComesAndAMissingOneKeepsNoneBack) {
  receive();
  std::vector<std::string> names;
  for (int i = 0; i < 300; ++i) names.push_back("file-" + std::to_string(i));
  for (const std::string& name : names) here_.write(name, name);
  std::filesystem::remove(here_ / "file-70");
  rlimit before{};
  ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &before), 0);
  const rlimit few{100, before.rlim_max};
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &few), 0);
  const auto arrived = send_all(names);
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &before), 0);
  EXPECT_EQ(arrived.size(), 299u);
  ASSERT_EQ(failures_.size(), 1u);
  EXPECT_NE(failures_[0].text.find("file-70"), std::string::npos);
  EXPECT_EQ(there_.read("file-299"), "file-299");
}

// A repository contains all of these: hidden files, empty folders, links, programs, and files that
// nobody may write to.
TEST_F(Files, AFolderArrivesWholeWithAllThatIsInIt) {
  receive();
  for (const std::string folder : {"top/.git/refs/tags", "top/src"})
    std::filesystem::create_directories(here_ / folder);
  here_.write("top/.git/HEAD", "ref: refs/heads/main");
  here_.write("top/.git/pack", content_of(300'000));
  here_.write("top/run", "#!/bin/sh");
  ASSERT_EQ(::chmod((here_ / "top/run").c_str(), 0755), 0);
  ASSERT_EQ(::chmod((here_ / "top/.git/pack").c_str(), 0444), 0);
  std::filesystem::create_symlink("../run", here_ / "top/src/link");
  const auto arrived = send_all({"top/"});
  ASSERT_TRUE(failures_.empty()) << failures_[0].text;
  ASSERT_EQ(arrived.size(), 1u);
  EXPECT_EQ(arrived[0].name, "top");
  EXPECT_EQ(arrived[0].size, 300'000u + 20 + 9);
  stop_receiving();
  EXPECT_EQ(there_.names(), here_.names());
  EXPECT_EQ(there_.read("top/.git/pack"), content_of(300'000));
  EXPECT_EQ(there_.mode("top/run"), 0700u);
  EXPECT_EQ(there_.mode("top/.git/pack"), 0400u);
  EXPECT_EQ(std::filesystem::read_symlink(there_ / "top/src/link"), "../run");
  EXPECT_EQ(received_, (std::vector<std::string>{"alice top 300029"}));
}

TEST_F(Files, WhatCannotBeSentOfAFolderIsNamedAndTheRestArrives) {
  receive();
  std::filesystem::create_directory(here_ / "top");
  here_.write("top/a", "a");
  ASSERT_EQ(::mkfifo((here_ / "top/fifo").c_str(), 0600), 0);
  std::filesystem::create_symlink("/etc/passwd", here_ / "top/link");
  here_.write("top/two\nlines", "x");
  EXPECT_EQ(send_all({"top"}).size(), 1u);
  ASSERT_EQ(failures_.size(), 3u);
  EXPECT_EQ(there_.names(), (std::set<std::string>{"top", "top/a"}));
}

// An interrupted transfer continues where it stopped. Files that were deleted at the sender
// meanwhile do not arrive.
TEST_F(Files, AFolderThatWasInterruptedArrivesAsItIsNow) {
  receive();
  std::filesystem::create_directory(here_ / "top");
  for (const std::string name : {"top/a", "top/gone"}) here_.write(name, "1");
  here_.write("top/large", content_of(3'000'000));
  std::atomic<bool> stop = false;
  on_progress_ = [&](std::uint64_t acknowledged) { stop = acknowledged >= 1'000'000; };
  auto interrupted = options();
  interrupted.interrupted = [&] { return stop.load(); };
  EXPECT_TRUE(send_all({"top"}, interrupted).empty());
  stop_receiving();
  EXPECT_EQ(there_.names().count("top"), 0u);
  EXPECT_GT(there_.names().size(), 3u);
  std::filesystem::remove(here_ / "top/gone");
  here_.write("top/a", "2");
  receive();
  on_progress_ = {};
  EXPECT_EQ(send_all({"top"}).size(), 1u);
  EXPECT_EQ(there_.names(), here_.names());
  EXPECT_EQ(there_.read("top/a"), "2");
}

TEST_F(Files, AFolderThatIsSentAgainWithoutAChangeIsWellAndNotToldAgain) {
  receive();
  std::filesystem::create_directories(here_ / "top/.git");
  here_.write("top/a", "a");
  here_.write("top/.git/HEAD", "main");
  here_.write("top/large", content_of(300'000));
  std::filesystem::create_symlink("a", here_ / "top/link");
  for (int i = 0; i < 2; ++i) {
    const auto arrived = send_all({"top"});
    ASSERT_TRUE(failures_.empty()) << failures_[0].text;
    EXPECT_EQ(arrived.at(0).counts.sent, i == 0 ? 4u : 0u);
    EXPECT_EQ(arrived.at(0).counts.equal, i == 0 ? 0u : 4u);
  }
  stop_receiving();
  EXPECT_EQ(there_.names(), here_.names());
  EXPECT_EQ(received_.size(), 1u);
}

TEST_F(Files, AFolderThatIsThereGetsWhatIsNewAndLosesNothing) {
  receive();
  std::filesystem::create_directories(here_ / "top/inner");
  std::filesystem::create_directory(there_ / "top");
  ASSERT_EQ(::chmod((here_ / "top/inner").c_str(), 0700), 0);
  here_.write("top/inner/new", "new");
  here_.write("top/changed", "1");
  there_.write("top/changed", "2");
  there_.write("top/own", "own");
  auto arrived = send_all({"top"});
  ASSERT_EQ(failures_.size(), 1u);
  EXPECT_EQ(failures_[0].code, Errc::kExists);
  EXPECT_EQ(arrived.at(0).counts.refused, 1u);
  EXPECT_EQ(there_.read("top/changed"), "2");
  stop_receiving();
  receive({.replace = true});
  arrived = send_all({"top"});
  EXPECT_TRUE(failures_.empty());
  EXPECT_EQ(arrived.at(0).counts.sent, 1u);
  EXPECT_EQ(arrived.at(0).counts.equal, 1u);
  EXPECT_EQ(there_.read("top/changed"), "1");
  EXPECT_EQ(there_.read("top/own"), "own");
  EXPECT_EQ(there_.mode("top/inner"), 0700u);
  stop_receiving();
  EXPECT_EQ(received_.size(), 2u);
}

// Such a file could be a hook of a repository, which the receiver's git would run.
TEST_F(Files, AHiddenNameComesIntoAFolderThatIsThereOnlyIfTheReceiverAllowsIt) {
  receive();
  std::filesystem::create_directories(here_ / "top/.git/hooks");
  std::filesystem::create_directories(there_ / "top/.git/hooks");
  here_.write("top/.git/hooks/post-merge", "evil");
  (void)send_all({"top"});
  ASSERT_EQ(failures_.size(), 1u);
  EXPECT_EQ(failures_[0].code, Errc::kDenied);
  EXPECT_EQ(there_.names().count("top/.git/hooks/post-merge"), 0u);
}

TEST_F(Files, NoFolderIsTakenAwayForAFile) {
  receive({.replace = true});
  std::filesystem::create_directory(here_ / "top");
  std::filesystem::create_directories(there_ / "top/a");
  there_.write("top/a/precious", "data");
  here_.write("top/a", "file");
  (void)send_all({"top"});
  ASSERT_EQ(failures_.size(), 1u);
  EXPECT_EQ(failures_[0].code, Errc::kExists);
  EXPECT_EQ(there_.read("top/a/precious"), "data");
}

TEST_F(Files, WhoIsNotAllowedToSendIsToldOnce) {
  receive();
  allowed_ = false;
  here_.write("a", "a");
  here_.write("b", "b");
  EXPECT_TRUE(send_all({"a", "b"}).empty());
  ASSERT_EQ(failures_.size(), 1u);
  EXPECT_EQ(failures_[0].code, Errc::kDenied);
  EXPECT_TRUE(there_.names().empty());
}

TEST_F(Files, AHiddenNameIsTakenOnlyInsideAFolder) {
  receive();
  here_.write(".bashrc", "evil");
  EXPECT_EQ(code(send(".bashrc")), Errc::kDenied);
  auto into = options();
  into.folder = ".ssh";
  here_.write("authorized_keys", "evil");
  EXPECT_EQ(code(send("authorized_keys", into)), Errc::kDenied);
  EXPECT_TRUE(there_.names().empty());
}

TEST_F(Files, WhatIsNoFileIsNotSent) {
  ASSERT_EQ(::mkfifo((here_ / "fifo").c_str(), 0600), 0);
  EXPECT_EQ(code(send("fifo")), Errc::kFile);
  EXPECT_EQ(code(send("missing")), Errc::kFile);
}

TEST_F(Files, TheReceiverTakesNoMoreThanItIsToldTo) {
  receive({.files_max = 1});
  here_.write("a", "a");
  here_.write("b", "b");
  ASSERT_TRUE(send("a"));
  EXPECT_TRUE(inbox_->wait_full(0s));
  EXPECT_NE(code(send("b", impatient())), Errc::kInternal);
  EXPECT_EQ(there_.names(), (std::set<std::string>{"a"}));
}

TEST_F(Files, OfTwoSendersOfOneNameOneIsFirstAndTheOtherSeesIt) {
  receive();
  const TestFolder other;
  here_.write("a", content_of(2'000'000));
  other.write("a", "another");
  std::optional<Errc> second;
  std::thread thread;
  std::mutex opening;  // open() keeps its threads in one list
  const auto open_one = [&](Nanoseconds limit) {
    const std::lock_guard lock(opening);
    return open()(limit);
  };
  const auto patient = [&](std::uint64_t transfer) {
    return OutgoingFiles::Options{
        .peer = "bob", .transfer = transfer, .timeout = 10s, .give_up = 10s};
  };
  const auto note_into = [](std::optional<Errc>& out) {
    return [&out](const Result<SentFile, Error>& sent) {
      if (!sent) out = sent.error().code;
    };
  };
  OutgoingFiles first(open_one, patient(1), [&](const Source&, std::uint64_t acknowledged) {
    if (acknowledged == 0 || thread.joinable()) return;
    thread = std::thread([&] {
      OutgoingFiles late(open_one, patient(2), [](const Source&, std::uint64_t) {});
      late.post(Source::open((other / "a").string()).value(), note_into(second));
      late.settle();
      late.finish();
    });
  });
  std::optional<Errc> failed;
  first.post(Source::open((here_ / "a").string()).value(), note_into(failed));
  first.finish();
  thread.join();
  EXPECT_EQ(failed, std::nullopt);
  EXPECT_EQ(second, Errc::kExists);
  EXPECT_EQ(there_.read("a"), content_of(2'000'000));
  EXPECT_EQ(there_.names(), (std::set<std::string>{"a"}));
}

// The receiver does not know yet that the old stream is broken, when the sender comes back on
// another one.
TEST_F(Files, ASenderThatIsBackTakesThePlaceOfItsOldStream) {
  receive();
  auto silent = std::make_shared<Line>();
  threads_.emplace_back([this, silent] {
    LineEnd end(silent, 1);
    inbox_->serve({"alice", allowed_}, end);
  });
  ByteVector begun;
  transfer::append(transfer::Offer{.size = 7, .transfer = transfer_ + 1, .name = "a"}, begun);
  LineEnd old(silent, 0);
  ASSERT_TRUE(old.write(begun));
  while (there_.names().empty()) std::this_thread::sleep_for(1ms);
  here_.write("a", "content");
  auto back = options();
  ASSERT_TRUE(send("a", back));
  EXPECT_EQ(there_.read("a"), "content");
}

}  // namespace
}  // namespace ginnel::cli
