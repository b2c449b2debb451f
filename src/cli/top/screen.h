// Full-screen terminal mode. Restores the terminal on destruction, Ctrl-Z and fatal signals.
#pragma once
#include <termios.h>

#include "cli/context.h"
#include "cli/top/top_view.h"
#include "io/linux/signals.h"

namespace ginnel::cli {

class Screen {
 public:
  static constexpr char kQuit = 'q';
  static constexpr char kRedraw = '\f';

  explicit Screen(Context& context);
  ~Screen() { leave(); }
  Screen(const Screen&) = delete;
  Screen& operator=(const Screen&) = delete;

  // Excludes the footer row.
  ScreenSize size() const;
  void show(std::string_view lines, std::string_view footer);
  // Returns the next key, or nullopt at the deadline. Signals map to kQuit or kRedraw.
  std::optional<char> read_key(Instant deadline);

 private:
  void enter();
  void leave();
  char handle_signal();

  Context& context_;
  Result<io::Signals, Error> signals_;
  std::optional<termios> saved_mode_;  // unset if stdin is not a terminal
};

}  // namespace ginnel::cli
