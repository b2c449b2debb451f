// Prints what the demo does: a heading, a sentence, a command with its output, a failure.
//
// The text below a `$ …` line is the output of that program, unchanged.
#pragma once
#include <optional>
#include <ostream>
#include <string>
#include <string_view>
#include <vector>

#include "tools/demo/process.h"

namespace ginnel::demo {

// A node of the story. Its --dir is a folder with its name, inside the folder of the story.
struct Actor {
  std::string name;
  std::string network;  // its network namespace; empty: ours
  std::string etc;      // a folder with its files of /etc; empty: the machine's
};

using Words = std::vector<std::string>;

// The path of the ginnel program, which is built into the same directory as the demo.
std::string ginnel_path();

// The word as a shell reads it: in single quotes if it needs them.
std::string shell_quoted(std::string_view word);

class Story {
 public:
  struct Page {
    std::ostream& out;
    bool colour = false;
  };
  struct Place {
    std::string folder;     // where all commands run
    int interrupt_fd = -1;  // readable: nothing more is started
  };
  Story(Page page, Place place) : page_(page), place_(std::move(place)) {}

  void heading(std::string_view text);
  void say(std::string_view text);

  // Prints `$ ginnel --dir NAME WORDS`, runs it and shows its output live. Returns the output, or
  // an error if it did not exit with 0 within kCommandMax. That error was already shown and
  // counted.
  Result<std::string, Error> ginnel(const Actor& actor, const Words& words);
  // The same for a program of the system.
  Result<std::string, Error> program(const Actor& actor, const Words& words);
  // `… > FILE`: its output goes to the file, and nothing is shown.
  Result<void, Error> ginnel_into(const Actor& actor, const Words& words, const std::string& file);
  // `SOURCE | …`: the command reads `input`, which a program `source` would print.
  Result<std::string, Error> ginnel_from(const Actor& actor, const Words& words,
                                         std::string_view source, const std::string& input);
  // `… &`: starts the command and does not wait for it. With `log`, `… 2> LOG &`.
  Result<Process, Error> background(const Actor& actor, const Words& words,
                                    const std::string& log = "");
  // Shows the output of a background command until it ends. Returns the same as ginnel().
  Result<std::string, Error> foreground(Process& process, std::string_view what);
  // Runs a command for the demo's own use: nothing is printed or counted.
  Result<std::string, Error> quietly(const Actor& actor, const Words& words);

  // Reports that a step has failed, and counts it.
  Error failed(std::string_view what, const Error& why);
  const std::vector<std::string>& failures() const { return failures_; }
  Patience patience(std::chrono::milliseconds length) const;

 private:
  Command command(const Actor& actor, const Words& words) const;
  void show_command(const Words& words, std::string_view tail, std::string_view source = "");

  Page page_;
  Place place_;
  std::vector<std::string> failures_;
};

// The longest step takes 10 s if nothing works (`ping --until-direct`).
inline constexpr std::chrono::seconds kCommandMax{20};

}  // namespace ginnel::demo
