#include "gossip/member_driver.h"

#include "base/drain.h"
#include "io/clock.h"
#include "io/entropy.h"

namespace ginnel::gossip {

Result<void, Error> MemberDriver::open(swim::AgentConfig config, std::vector<crypto::AesKey> keys,
                                       EventHandler handler) {
  handler_ = std::move(handler);
  auto loop = io::EventLoop::make();
  if (!loop) return Fail(loop.error());
  loop_ = *std::move(loop);

  const auto advertised = open_transport(config.swim.advertise);
  if (!advertised) return Fail(advertised.error());
  config.swim.advertise = *advertised;

  const auto entropy = io::entropy();
  if (!entropy) return Fail(entropy.error());
  agent_ = std::make_unique<swim::Agent>(std::move(config), Rng(*entropy));
  for (crypto::AesKey& key : keys) (void)agent_->keys().install(std::move(key));

  alarm_ = loop_->add_alarm([this] { agent_->handle_timeout(io::now()); });
  loop_->after_iteration([this] {
    poll_transport();
    pump();
  });
  return {};
}

void MemberDriver::enable_seeds(SeedJoiner::Intervals intervals, SeedJoiner::Handlers handlers) {
  seeds_ = std::make_unique<SeedJoiner>(SeedJoiner::Host{*loop_, *agent_, [this] { pump(); }},
                                        intervals, std::move(handlers));
}

Result<void, Error> MemberDriver::open_metadata(const std::filesystem::path& directory,
                                                store::MetadataFile::ErrorHandler on_error) {
  metadata_file_.emplace(directory, *loop_, store::MetadataFile::Mode::kThread,
                         std::move(on_error));
  const auto rows = metadata_file_->load();
  if (!rows) return Fail(rows.error());
  agent_->set_clock(io::now(), io::wall());
  agent_->restore(io::now(), *rows);
  return {};
}

void MemberDriver::stage_metadata() {
  for (auto& [name, bytes] : agent_->take_unsaved()) metadata_file_->stage(name, std::move(bytes));
}

void MemberDriver::flush_metadata(store::MetadataFile::Done done) {
  if (!metadata_file_) return done({});
  stage_metadata();
  metadata_file_->flush(std::move(done));
}

Result<void, Error> MemberDriver::start() {
  if (auto started = start_transport(); !started) return started;
  agent_->set_clock(io::now(), io::wall());
  agent_->start(io::now());
  pump();
  return {};
}

void MemberDriver::pump() {
  if (std::exchange(pumping_, true)) return;  // reentered from a handler; the outer call continues
  const Instant now = io::now();
  agent_->set_clock(now, io::wall());
  std::optional<Instant> next;
  for (bool more = true; more;) {
    more = false;
    next = drain(*agent_, now, *this, [&](const swim::AgentEvent& event) {
      dispatch(event);
      more = true;
    });
  }
  flush_datagrams();
  if (metadata_file_) stage_metadata();
  loop_->set(alarm_, next);
  pumping_ = false;
}

void MemberDriver::dispatch(const swim::AgentEvent& event) {
  const auto* swim_event = std::get_if<swim::Event>(&event);
  if (swim_event == nullptr) {
    handler_(event);
  } else if (const auto* open = std::get_if<swim::StreamOpen>(swim_event)) {
    if (!open_stream(open->stream, open->to)) {
      agent_->handle_stream_closed(io::now(), open->stream, swim::StreamEnd::kFailed);
    }
  } else if (const auto* write = std::get_if<swim::StreamWrite>(swim_event)) {
    write_stream(write->stream, write->bytes);
  } else if (const auto* close = std::get_if<swim::StreamClose>(swim_event)) {
    close_stream(close->stream);
  } else {
    if (seeds_) seeds_->handle(*swim_event);
    handler_(event);
  }
}

}  // namespace ginnel::gossip
