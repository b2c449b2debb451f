// bench
#include "base/printable.h"
#include "cli/daemon.h"
#include "cli/render_bench.h"
#include "cli/table.h"

namespace ginnel::cli {
namespace {

// Shows what is measured now, "to bob without repair: 12 Mbit/s": on a terminal in one line, which
// it rewrites, else each transfer once.
class Meanwhile {
 public:
  explicit Meanwhile(Context& context) : context_(context) {}
  ~Meanwhile() {
    if (context_.terminal) rewrite("");
  }
  Meanwhile(const Meanwhile&) = delete;
  Meanwhile& operator=(const Meanwhile&) = delete;

  void tell(std::string_view note) {
    const std::string text = ginnel::printable(note);
    if (context_.terminal) return rewrite(text);
    std::string transfer = text.substr(0, text.rfind(':'));
    if (transfer == shown_) return;
    shown_ = std::move(transfer);
    context_.err << "ginnel: bench: " << shown_ << "\n" << std::flush;
  }

 private:
  void rewrite(const std::string& text) {
    if (text.empty() && shown_.empty()) return;
    context_.out << "\r" << std::string(display_width(shown_), ' ') << "\r" << text << std::flush;
    shown_ = text;
  }

  Context& context_;
  std::string shown_;
};

Outcome run_bench(Context& context, const Arguments& arguments) {
  const auto time = number_of(arguments, "--seconds", {1, 30});
  if (!time) return Fail(time.error());
  Json wish{{"peer", arguments.words[0]}};
  if (*time) wish["seconds"] = **time;
  const control_api::Query query{"POST", "/v1/bench", dump(wish)};
  const auto measure = [&]() -> Result<std::string, Error> {
    auto client = connect(context, arguments);
    if (!client) return Fail(client.error());
    Meanwhile meanwhile(context);
    if (!arguments.json) client->on_note([&](std::string_view text) { meanwhile.tell(text); });
    return client->call(query);
  };
  const auto answer = with_newcomers(context, arguments, measure);
  if (!answer) return Fail(answer.error());
  if (arguments.json) {
    context.out << text_for_people(context, *answer) << "\n";
  } else {
    context.out << render_bench(for_people(context, parse_document(*answer)));
  }
  return 0;
}

}  // namespace

Verb bench_verb() {
  return {
      "bench",
      "PEER",
      "Measure the link to a peer, without repair and with it",
      {"ginnel bench bob", "ginnel bench bob --seconds 20", "ginnel bench bob --json | jq .to"},
      {{"Bench",
        {{"--seconds", "S", "length of each of the two to four transfers, up to 30",
          "5, more on a long path"}}}},
      {1, 3, 4, 5, 6, 130},
      1,
      1,
      run_bench,
      {},
      {},
      "It fills the path, so others who use it are slower meanwhile. For a part of the run, "
      "no traffic to that peer is repaired. Where packets are lost, repair stays on afterwards "
      "as long as it is needed. A node lets itself be measured ten times, then once in 5 minutes."};
}

}  // namespace ginnel::cli
