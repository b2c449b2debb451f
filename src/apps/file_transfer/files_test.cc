// Tests `send` and `recv` with real files over an in-memory stream.
#include <gtest/gtest.h>
#include <sys/resource.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <deque>
#include <thread>

#include "apps/file_transfer/inbox.h"
#include "apps/file_transfer/send_job.h"
#include "apps/file_transfer/test_directory.h"

namespace ginnel::apps {
namespace {

using namespace std::chrono_literals;

// A bidirectional stream with bounded buffers.
class MemoryPipe {
 public:
  static constexpr std::size_t kWindowBytes = 100'000;

  std::mutex mutex;
  std::condition_variable changed;
  std::array<std::deque<std::byte>, 2> queues{};
  std::array<bool, 2> finished{};
  bool broken = false;
  std::uint64_t bytes_until_break = ~std::uint64_t{0};
};

class MemoryPipeEnd final : public ByteStream {
 public:
  MemoryPipeEnd(std::shared_ptr<MemoryPipe> pipe, std::size_t side)
      : pipe_(std::move(pipe)), side_(side) {}
  ~MemoryPipeEnd() override { reset(); }

  Result<std::size_t, Error> write(ConstBytes bytes) override {
    const std::lock_guard lock(pipe_->mutex);
    auto& queue = pipe_->queues[1 - side_];
    std::size_t size = std::min(bytes.size(), MemoryPipe::kWindowBytes - queue.size());
    if (size >= pipe_->bytes_until_break) pipe_->broken = true;
    if (pipe_->broken) return Fail(Error{Errc::kUnreachable, "broken", ""});
    if (size == 0) return Fail(Error{Errc::kWouldBlock, "", ""});
    pipe_->bytes_until_break -= size;
    queue.insert(queue.end(), bytes.begin(), bytes.begin() + static_cast<std::ptrdiff_t>(size));
    pipe_->changed.notify_all();
    return size;
  }
  Result<std::size_t, Error> read(Bytes buffer) override {
    const std::lock_guard lock(pipe_->mutex);
    auto& queue = pipe_->queues[side_];
    const auto size = static_cast<std::ptrdiff_t>(std::min(buffer.size(), queue.size()));
    std::copy_n(queue.begin(), size, buffer.begin());
    queue.erase(queue.begin(), queue.begin() + size);
    pipe_->changed.notify_all();
    if (size > 0) return static_cast<std::size_t>(size);
    if (pipe_->finished[1 - side_]) return std::size_t{0};
    return Fail(Error{pipe_->broken ? Errc::kUnreachable : Errc::kWouldBlock, "", ""});
  }
  void finish() override {
    const std::lock_guard lock(pipe_->mutex);
    pipe_->finished[side_] = true;
    pipe_->changed.notify_all();
  }
  void reset() override {
    const std::lock_guard lock(pipe_->mutex);
    pipe_->broken = true;
    pipe_->changed.notify_all();
  }
  void wait(Nanoseconds timeout) override {
    std::unique_lock lock(pipe_->mutex);
    pipe_->changed.wait_for(lock, std::min<Nanoseconds>(timeout, 5ms));
  }

 private:
  const std::shared_ptr<MemoryPipe> pipe_;
  const std::size_t side_;
};

std::string patterned_content(std::size_t size) {
  std::string out(size, '\0');
  std::uint32_t state = 1;
  for (char& c : out) c = static_cast<char>((state = state * 1664525 + 1013904223) >> 24);
  return out;
}

class FileTransferTest : public testing::Test {
 protected:
  ~FileTransferTest() override { stop_receiving(); }

  void receive(Inbox::Limits limits = {}) {
    inbox_.emplace(dest_dir_.open(), limits, [this](const ReceivedFile& file) {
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
  // Byte counts after which successive streams break.
  std::deque<std::uint64_t> breaks_;
  int open_timeouts_ = 0;  // how many attempts to open a stream time out
  OpenStream open() {
    return [this](Nanoseconds) -> Result<std::unique_ptr<ByteStream>, Error> {
      ++opened_;
      if (open_timeouts_-- > 0) return Fail(Error{Errc::kTimeout, "no response", ""});
      if (!inbox_) return Fail(Error{Errc::kNotServed, "no listener on the channel", ""});
      auto pipe = std::make_shared<MemoryPipe>();
      if (!breaks_.empty()) {
        pipe->bytes_until_break = breaks_.front();
        breaks_.pop_front();
      }
      threads_.emplace_back([this, pipe] {
        MemoryPipeEnd end(pipe, 1);
        inbox_->serve({"alice", allowed_}, end);
      });
      return std::unique_ptr<ByteStream>(std::make_unique<MemoryPipeEnd>(pipe, 0));
    };
  }
  OutgoingFiles::Options options() {
    return {.peer = "bob", .transfer = ++transfer_, .timeout = 60s, .give_up = 60s};
  }
  // For tests in which no receiver responds.
  OutgoingFiles::Options short_timeouts() {
    return {.peer = "bob", .transfer = ++transfer_, .timeout = 150ms, .give_up = 350ms};
  }
  Result<SentFile, Error> send(const std::string& name, OutgoingFiles::Options options) {
    const auto delivered = send_all({name}, std::move(options));
    if (failures_.empty()) return delivered.at(0).sent;
    return Fail(failures_.front());
  }
  std::vector<SendJob::Delivery> send_all(const std::vector<std::string>& names,
                                          OutgoingFiles::Options options) {
    std::vector<SendJob::Delivery> out;
    OutgoingFiles files(open(), std::move(options),
                        [this](const Source&, std::uint64_t acknowledged) {
                          progress_.push_back(acknowledged);
                          if (on_progress_) on_progress_(acknowledged);
                        });
    SendJob job(files, [&](const SendJob::Delivery& delivery) { out.push_back(delivery); });
    for (const std::string& name : names) job.send((source_dir_ / name).string());
    job.finish();
    files.finish();
    failures_ = job.failures();
    return out;
  }
  std::vector<SendJob::Delivery> send_all(const std::vector<std::string>& names) {
    return send_all(names, options());
  }
  Result<SentFile, Error> send(const std::string& name) { return send(name, options()); }
  // Runs `work` once, partway through a large file.
  void run_mid_transfer(std::function<void()> work) {
    on_progress_ = [work = std::move(work), done = false](std::uint64_t acknowledged) mutable {
      if (acknowledged >= 500'000 && !std::exchange(done, true)) work();
    };
  }
  Errc code(const Result<SentFile, Error>& sent) {
    return sent ? Errc::kInternal : sent.error().code;
  }

  TestDirectory source_dir_;
  TestDirectory dest_dir_;
  std::optional<Inbox> inbox_;
  std::vector<std::thread> threads_;
  std::vector<std::string> received_;
  std::vector<std::uint64_t> progress_;
  std::function<void(std::uint64_t)> on_progress_;
  std::vector<Error> failures_;  // from the last send
  bool allowed_ = true;
  int opened_ = 0;
  std::uint64_t transfer_ = 0;
};

TEST_F(FileTransferTest, DeliversAndReportsFiles) {
  receive();
  source_dir_.write("a", patterned_content(1'000'000));
  source_dir_.write("empty", "");
  const auto sent = send("a");
  ASSERT_TRUE(sent) << sent.error().text;
  EXPECT_EQ(sent->digest, crypto::sha256({bytes_of(patterned_content(1'000'000))}));
  ASSERT_TRUE(send("empty"));
  stop_receiving();
  EXPECT_EQ(dest_dir_.names(), (std::set<std::string>{"a", "empty"}));
  EXPECT_EQ(dest_dir_.read("a"), patterned_content(1'000'000));
  EXPECT_EQ(received_, (std::vector<std::string>{"alice a 1000000", "alice empty 0"}));
}

TEST_F(FileTransferTest, ProgressTracksWrittenBytes) {
  receive();
  source_dir_.write("a", patterned_content(3'000'000));
  std::uint64_t last = 0;
  on_progress_ = [&](std::uint64_t acknowledged) {
    EXPECT_GE(acknowledged, last);
    last = acknowledged;
    if (acknowledged == 0 || acknowledged == 3'000'000) return;
    std::error_code renamed;  // the receiver may have finished in the meantime
    const auto size = std::filesystem::file_size(dest_dir_ / ".a.ginnel-part", renamed);
    EXPECT_GE(renamed ? std::filesystem::file_size(dest_dir_ / "a") : size, acknowledged);
  };
  ASSERT_TRUE(send("a"));
  EXPECT_EQ(last, 3'000'000u);
  EXPECT_GT(std::set<std::uint64_t>(progress_.begin(), progress_.end()).size(), 5u);
}

TEST_F(FileTransferTest, ResumesAfterStreamFailure) {
  receive();
  source_dir_.write("a", patterned_content(3'000'000));
  breaks_ = {1'000'000, 50, 1'500'000};
  const auto sent = send("a");
  ASSERT_TRUE(sent) << sent.error().text;
  EXPECT_EQ(opened_, 4);
  EXPECT_EQ(dest_dir_.read("a"), patterned_content(3'000'000));
  // The file is reported only once, although three streams broke.
  EXPECT_EQ(received_.size(), 1u);
}

TEST_F(FileTransferTest, LaterSendResumesPartialFile) {
  receive();
  source_dir_.write("a", patterned_content(3'000'000));
  std::atomic<bool> stop = false;
  on_progress_ = [&](std::uint64_t acknowledged) { stop = acknowledged >= 1'000'000; };
  auto interrupted = options();
  interrupted.interrupted = [&] { return stop.load(); };
  EXPECT_EQ(code(send("a", interrupted)), Errc::kCancelled);
  stop_receiving();
  EXPECT_EQ(dest_dir_.names(), (std::set<std::string>{".a.ginnel-part"}));
  receive();
  on_progress_ = {};
  const auto sent = send("a");
  ASSERT_TRUE(sent) << sent.error().text;
  EXPECT_GE(sent->resumed, 1'000'000u);
  EXPECT_EQ(dest_dir_.read("a"), patterned_content(3'000'000));
}

TEST_F(FileTransferTest, DiscardsMismatchedPartialFile) {
  receive();
  source_dir_.write("a", patterned_content(300'000));
  dest_dir_.write(".a.ginnel-part", std::string(200'000, 'x'));
  const auto sent = send("a");
  ASSERT_TRUE(sent) << sent.error().text;
  EXPECT_EQ(sent->resumed, 0u);
  EXPECT_EQ(dest_dir_.read("a"), patterned_content(300'000));
}

TEST_F(FileTransferTest, FailsWithoutReceiver) {
  source_dir_.write("a", "content");
  EXPECT_EQ(code(send("a", short_timeouts())), Errc::kNoSubscriber);
}

TEST_F(FileTransferTest, DistinguishesSlowPathFromMissingReceiver) {
  source_dir_.write("a", "content");
  open_timeouts_ = 2;
  std::vector<std::string> notes;
  auto observed = options();
  observed.on_wait = [&](const std::string& reason, Nanoseconds) {
    notes.push_back(reason);
    if (notes.size() == 2) receive();
  };
  EXPECT_TRUE(send("a", observed));
  EXPECT_EQ(notes,
            (std::vector<std::string>{"no response from bob yet", "no receiver on bob yet"}));
}

TEST_F(FileTransferTest, TimesOutIfReceiverDisappears) {
  receive();
  source_dir_.write("a", patterned_content(3'000'000));
  run_mid_transfer([&] { inbox_->close(0s); });
  auto impatient = options();
  impatient.give_up = 350ms;
  EXPECT_EQ(code(send("a", impatient)), Errc::kTimeout);
}

TEST_F(FileTransferTest, ProtocolErrorDoesNotAffectNextFile) {
  receive();
  source_dir_.write("a", patterned_content(300'000));
  source_dir_.write("b", patterned_content(300'000));
  bool is_first_stream = true;
  const OpenStream open_garbled_first = [&](Nanoseconds timeout) {
    if (!std::exchange(is_first_stream, false)) return open()(timeout);
    const auto pipe = std::make_shared<MemoryPipe>();
    pipe->queues[0].assign(file_transfer::MessageHeader::kBytes, std::byte{0xff});
    return Result<std::unique_ptr<ByteStream>, Error>(std::make_unique<MemoryPipeEnd>(pipe, 0));
  };
  OutgoingFiles files(open_garbled_first, options(), [](const Source&, std::uint64_t) {});
  SendJob job(files, [](const SendJob::Delivery&) {});
  job.send((source_dir_ / "a").string());
  job.send((source_dir_ / "b").string());
  job.finish();
  ASSERT_EQ(job.failures().size(), 1u);
  EXPECT_EQ(job.failures()[0].code, Errc::kDenied);
  EXPECT_EQ(dest_dir_.read("b"), patterned_content(300'000));
}

TEST_F(FileTransferTest, OverwriteRequiresBothSides) {
  receive();
  source_dir_.write("a", "new content");
  dest_dir_.write("a", "old content");
  auto wanted = options();
  wanted.replace = true;
  EXPECT_EQ(code(send("a", wanted)), Errc::kDenied);
  EXPECT_EQ(dest_dir_.read("a"), "old content");
  stop_receiving();
  receive({.replace = true});
  EXPECT_EQ(code(send("a")), Errc::kExists);
  EXPECT_EQ(dest_dir_.names(), (std::set<std::string>{"a"}));
  EXPECT_EQ(dest_dir_.read("a"), "old content");
  auto forced = options();
  forced.replace = true;
  ASSERT_TRUE(send("a", forced));
  EXPECT_EQ(dest_dir_.read("a"), "new content");
  const auto again = send("a");
  ASSERT_TRUE(again);
  EXPECT_TRUE(again->already_present);
  stop_receiving();
  EXPECT_EQ(received_.size(), 1u);  // unchanged files are not reported
}

TEST_F(FileTransferTest, ConfinesDestinationDirectory) {
  receive();
  source_dir_.write("a", "content");
  auto into = options();
  into.directory = "x/y";
  ASSERT_TRUE(send("a", into));
  EXPECT_EQ(dest_dir_.read("x/y/a"), "content");
  for (const std::string directory : {"/tmp", "..", "x/../.."}) {
    into.directory = directory;
    EXPECT_EQ(code(send("a", into)), Errc::kDenied) << directory;
  }
}

TEST_F(FileTransferTest, FailsIfFileIsModified) {
  receive();
  source_dir_.write("a", patterned_content(3'000'000));
  run_mid_transfer([&] { source_dir_.write("a", std::string(3'000'000, 'x')); });
  const auto sent = send("a");
  ASSERT_EQ(code(sent), Errc::kFile);
  EXPECT_NE(sent.error().text.find("changed"), std::string::npos);
  EXPECT_EQ(dest_dir_.names().count("a"), 0u);
  on_progress_ = {};
  ASSERT_TRUE(send("a"));
  EXPECT_EQ(dest_dir_.read("a"), std::string(3'000'000, 'x'));
}

TEST_F(FileTransferTest, FailsIfFileShrinks) {
  receive();
  source_dir_.write("a", patterned_content(3'000'000));
  run_mid_transfer([&] { std::filesystem::resize_file(source_dir_ / "a", 600'000); });
  EXPECT_EQ(code(send("a")), Errc::kFile);
  EXPECT_EQ(dest_dir_.names().count("a"), 0u);
}

// A log file, for example, may grow during the transfer.
TEST_F(FileTransferTest, SendsSnapshotOfGrowingFile) {
  receive();
  source_dir_.write("a", patterned_content(3'000'000));
  run_mid_transfer([&] { std::ofstream(source_dir_ / "a", std::ios::app) << "more"; });
  ASSERT_TRUE(send("a"));
  EXPECT_EQ(dest_dir_.read("a"), patterned_content(3'000'000));
}

TEST_F(FileTransferTest, SendsProcFile) {
  receive();
  const Source source = Source::open("/proc/self/stat").value();
  EXPECT_GT(source.size(), 0u);
  std::ifstream in("/proc/version");
  const std::string version(std::istreambuf_iterator<char>(in), {});
  ASSERT_FALSE(version.empty());
  std::filesystem::create_symlink("/proc/version", source_dir_ / "version");
  ASSERT_TRUE(send("version"));
  EXPECT_EQ(dest_dir_.read("version"), version);
}

TEST_F(FileTransferTest, OpensFilesLazilyAndSkipsMissing) {
  receive();
  std::vector<std::string> names;
  for (int i = 0; i < 300; ++i) names.push_back("file-" + std::to_string(i));
  for (const std::string& name : names) source_dir_.write(name, name);
  std::filesystem::remove(source_dir_ / "file-70");
  rlimit before{};
  ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &before), 0);
  const rlimit few{100, before.rlim_max};
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &few), 0);
  const auto delivered = send_all(names);
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &before), 0);
  EXPECT_EQ(delivered.size(), 299u);
  ASSERT_EQ(failures_.size(), 1u);
  EXPECT_NE(failures_[0].text.find("file-70"), std::string::npos);
  EXPECT_EQ(dest_dir_.read("file-299"), "file-299");
}

// Like a Git repository: dotfiles, empty directories, symlinks, executables and read-only files.
TEST_F(FileTransferTest, SendsDirectoryTree) {
  receive();
  for (const std::string directory : {"top/.git/refs/tags", "top/src"})
    std::filesystem::create_directories(source_dir_ / directory);
  source_dir_.write("top/.git/HEAD", "ref: refs/heads/main");
  source_dir_.write("top/.git/pack", patterned_content(300'000));
  source_dir_.write("top/run", "#!/bin/sh");
  ASSERT_EQ(::chmod((source_dir_ / "top/run").c_str(), 0755), 0);
  ASSERT_EQ(::chmod((source_dir_ / "top/.git/pack").c_str(), 0444), 0);
  std::filesystem::create_symlink("../run", source_dir_ / "top/src/link");
  const auto delivered = send_all({"top/"});
  ASSERT_TRUE(failures_.empty()) << failures_[0].text;
  ASSERT_EQ(delivered.size(), 1u);
  EXPECT_EQ(delivered[0].name, "top");
  EXPECT_EQ(delivered[0].size, 300'000u + 20 + 9);
  stop_receiving();
  EXPECT_EQ(dest_dir_.names(), source_dir_.names());
  EXPECT_EQ(dest_dir_.read("top/.git/pack"), patterned_content(300'000));
  EXPECT_EQ(dest_dir_.mode("top/run"), 0700u);
  EXPECT_EQ(dest_dir_.mode("top/.git/pack"), 0400u);
  EXPECT_EQ(std::filesystem::read_symlink(dest_dir_ / "top/src/link"), "../run");
  EXPECT_EQ(received_, (std::vector<std::string>{"alice top 300029"}));
}

TEST_F(FileTransferTest, ReportsUnsendableEntriesAndSendsRest) {
  receive();
  std::filesystem::create_directory(source_dir_ / "top");
  source_dir_.write("top/a", "a");
  ASSERT_EQ(::mkfifo((source_dir_ / "top/fifo").c_str(), 0600), 0);
  std::filesystem::create_symlink("/etc/passwd", source_dir_ / "top/link");
  source_dir_.write("top/two\nlines", "x");
  EXPECT_EQ(send_all({"top"}).size(), 1u);
  ASSERT_EQ(failures_.size(), 3u);
  EXPECT_EQ(dest_dir_.names(), (std::set<std::string>{"top", "top/a"}));
}

// Files deleted on the sender before resuming must not be delivered.
TEST_F(FileTransferTest, ResumedDirectoryMatchesCurrentSource) {
  receive();
  std::filesystem::create_directory(source_dir_ / "top");
  for (const std::string name : {"top/a", "top/gone"}) source_dir_.write(name, "1");
  source_dir_.write("top/large", patterned_content(3'000'000));
  std::atomic<bool> stop = false;
  on_progress_ = [&](std::uint64_t acknowledged) { stop = acknowledged >= 1'000'000; };
  auto interrupted = options();
  interrupted.interrupted = [&] { return stop.load(); };
  EXPECT_TRUE(send_all({"top"}, interrupted).empty());
  stop_receiving();
  EXPECT_EQ(dest_dir_.names().count("top"), 0u);
  EXPECT_GT(dest_dir_.names().size(), 3u);
  std::filesystem::remove(source_dir_ / "top/gone");
  source_dir_.write("top/a", "2");
  receive();
  on_progress_ = {};
  EXPECT_EQ(send_all({"top"}).size(), 1u);
  EXPECT_EQ(dest_dir_.names(), source_dir_.names());
  EXPECT_EQ(dest_dir_.read("top/a"), "2");
}

TEST_F(FileTransferTest, ResendingUnchangedDirectoryIsNoOp) {
  receive();
  std::filesystem::create_directories(source_dir_ / "top/.git");
  source_dir_.write("top/a", "a");
  source_dir_.write("top/.git/HEAD", "main");
  source_dir_.write("top/large", patterned_content(300'000));
  std::filesystem::create_symlink("a", source_dir_ / "top/link");
  for (int i = 0; i < 2; ++i) {
    const auto delivered = send_all({"top"});
    ASSERT_TRUE(failures_.empty()) << failures_[0].text;
    EXPECT_EQ(delivered.at(0).counts.sent, i == 0 ? 4u : 0u);
    EXPECT_EQ(delivered.at(0).counts.unchanged, i == 0 ? 0u : 4u);
  }
  stop_receiving();
  EXPECT_EQ(dest_dir_.names(), source_dir_.names());
  EXPECT_EQ(received_.size(), 1u);
}

TEST_F(FileTransferTest, MergesIntoExistingDirectory) {
  receive();
  std::filesystem::create_directories(source_dir_ / "top/inner");
  std::filesystem::create_directory(dest_dir_ / "top");
  ASSERT_EQ(::chmod((source_dir_ / "top/inner").c_str(), 0700), 0);
  source_dir_.write("top/inner/new", "new");
  source_dir_.write("top/changed", "1");
  dest_dir_.write("top/changed", "2");
  dest_dir_.write("top/own", "own");
  auto delivered = send_all({"top"});
  ASSERT_EQ(failures_.size(), 1u);
  EXPECT_EQ(failures_[0].code, Errc::kExists);
  EXPECT_EQ(delivered.at(0).counts.rejected, 1u);
  EXPECT_EQ(dest_dir_.read("top/changed"), "2");
  stop_receiving();
  receive({.replace = true});
  delivered = send_all({"top"});
  EXPECT_TRUE(failures_.empty());
  EXPECT_EQ(delivered.at(0).counts.sent, 1u);
  EXPECT_EQ(delivered.at(0).counts.unchanged, 1u);
  EXPECT_EQ(dest_dir_.read("top/changed"), "1");
  EXPECT_EQ(dest_dir_.read("top/own"), "own");
  EXPECT_EQ(dest_dir_.mode("top/inner"), 0700u);
  stop_receiving();
  EXPECT_EQ(received_.size(), 2u);
}

// A dotfile path could install a Git hook, which executes code.
TEST_F(FileTransferTest, MergingDotfilesRequiresReplace) {
  receive();
  std::filesystem::create_directories(source_dir_ / "top/.git/hooks");
  std::filesystem::create_directories(dest_dir_ / "top/.git/hooks");
  source_dir_.write("top/.git/hooks/post-merge", "evil");
  (void)send_all({"top"});
  ASSERT_EQ(failures_.size(), 1u);
  EXPECT_EQ(failures_[0].code, Errc::kDenied);
  EXPECT_EQ(dest_dir_.names().count("top/.git/hooks/post-merge"), 0u);
}

TEST_F(FileTransferTest, NeverReplacesDirectoryWithFile) {
  receive({.replace = true});
  std::filesystem::create_directory(source_dir_ / "top");
  std::filesystem::create_directories(dest_dir_ / "top/a");
  dest_dir_.write("top/a/precious", "data");
  source_dir_.write("top/a", "file");
  (void)send_all({"top"});
  ASSERT_EQ(failures_.size(), 1u);
  EXPECT_EQ(failures_[0].code, Errc::kExists);
  EXPECT_EQ(dest_dir_.read("top/a/precious"), "data");
}

TEST_F(FileTransferTest, DisallowedSenderGetsSingleError) {
  receive();
  allowed_ = false;
  source_dir_.write("a", "a");
  source_dir_.write("b", "b");
  EXPECT_TRUE(send_all({"a", "b"}).empty());
  ASSERT_EQ(failures_.size(), 1u);
  EXPECT_EQ(failures_[0].code, Errc::kDenied);
  EXPECT_TRUE(dest_dir_.names().empty());
}

TEST_F(FileTransferTest, RejectsTopLevelDotfiles) {
  receive();
  source_dir_.write(".bashrc", "evil");
  EXPECT_EQ(code(send(".bashrc")), Errc::kDenied);
  auto into = options();
  into.directory = ".ssh";
  source_dir_.write("authorized_keys", "evil");
  EXPECT_EQ(code(send("authorized_keys", into)), Errc::kDenied);
  EXPECT_TRUE(dest_dir_.names().empty());
}

TEST_F(FileTransferTest, RejectsFifoAndMissingFile) {
  ASSERT_EQ(::mkfifo((source_dir_ / "fifo").c_str(), 0600), 0);
  EXPECT_EQ(code(send("fifo")), Errc::kFile);
  EXPECT_EQ(code(send("missing")), Errc::kFile);
}

TEST_F(FileTransferTest, EnforcesFileLimit) {
  receive({.files_max = 1});
  source_dir_.write("a", "a");
  source_dir_.write("b", "b");
  ASSERT_TRUE(send("a"));
  EXPECT_TRUE(inbox_->wait_full(20s));
  EXPECT_NE(code(send("b", short_timeouts())), Errc::kInternal);
  EXPECT_EQ(dest_dir_.names(), (std::set<std::string>{"a"}));
}

TEST_F(FileTransferTest, FirstOfConcurrentSendersWins) {
  receive();
  const TestDirectory other;
  source_dir_.write("a", patterned_content(2'000'000));
  other.write("a", "another");
  std::optional<Errc> second;
  std::thread thread;
  std::mutex opening;  // open() is not thread-safe
  const auto open_one = [&](Nanoseconds timeout) {
    const std::lock_guard lock(opening);
    return open()(timeout);
  };
  const auto long_timeouts = [&](std::uint64_t transfer) {
    return OutgoingFiles::Options{
        .peer = "bob", .transfer = transfer, .timeout = 10s, .give_up = 10s};
  };
  const auto store_error_in = [](std::optional<Errc>& out) {
    return [&out](const Result<SentFile, Error>& sent) {
      if (!sent) out = sent.error().code;
    };
  };
  OutgoingFiles first(open_one, long_timeouts(1), [&](const Source&, std::uint64_t acknowledged) {
    if (acknowledged == 0 || thread.joinable()) return;
    thread = std::thread([&] {
      OutgoingFiles late(open_one, long_timeouts(2), [](const Source&, std::uint64_t) {});
      late.post(Source::open((other / "a").string()).value(), store_error_in(second));
      late.flush();
      late.finish();
    });
  });
  std::optional<Errc> failed;
  first.post(Source::open((source_dir_ / "a").string()).value(), store_error_in(failed));
  first.finish();
  thread.join();
  EXPECT_EQ(failed, std::nullopt);
  EXPECT_EQ(second, Errc::kExists);
  EXPECT_EQ(dest_dir_.read("a"), patterned_content(2'000'000));
  EXPECT_EQ(dest_dir_.names(), (std::set<std::string>{"a"}));
}

// The sender reconnects before the receiver notices that the old stream is dead.
TEST_F(FileTransferTest, ReconnectSupersedesOldStream) {
  receive();
  auto stale = std::make_shared<MemoryPipe>();
  threads_.emplace_back([this, stale] {
    MemoryPipeEnd end(stale, 1);
    inbox_->serve({"alice", allowed_}, end);
  });
  ByteVector offer_bytes;
  file_transfer::append(file_transfer::Offer{.size = 7, .transfer = transfer_ + 1, .name = "a"},
                        offer_bytes);
  MemoryPipeEnd old(stale, 0);
  ASSERT_TRUE(old.write(offer_bytes));
  while (dest_dir_.names().empty()) std::this_thread::sleep_for(1ms);
  source_dir_.write("a", "content");
  auto retry = options();
  ASSERT_TRUE(send("a", retry));
  EXPECT_EQ(dest_dir_.read("a"), "content");
}

}  // namespace
}  // namespace ginnel::apps
