#include "cli/input.h"

#include <fcntl.h>

#include <cerrno>
#include <format>

#include "cli/standard_streams.h"
#include "io/as_invoker.h"
#include "io/fd.h"
#include "io/system_error.h"

namespace ginnel::cli {
namespace {

Error input_error(const std::string& name, int number) {
  const Errc code = number == EINTR    ? Errc::kCancelled
                    : number == EACCES ? Errc::kPermission
                                       : Errc::kFile;
  return {code, name + ": " + io::errno_text(number), "provide a readable file or pipe"};
}

constexpr std::size_t kDataBytesMax = std::size_t{16} << 20;  // that of a message
constexpr int kEnd = std::char_traits<char>::eof();

// Reads up to `delimiter`, which it consumes, or the end of the input.
Result<std::string, Error> read_bounded(std::streambuf& input, const std::string& name,
                                        std::size_t bytes_max, int delimiter = kEnd) {
  std::string text;
  try {
    for (int c = input.sbumpc(); c != delimiter && c != kEnd; c = input.sbumpc()) {
      if (text.size() == bytes_max) {
        return Fail(Error{Errc::kTooLarge, std::format("{}: longer than {} bytes", name, bytes_max),
                          "check that this is the right input"});
      }
      text += static_cast<char>(c);
    }
  } catch (const InputError& error) {
    return Fail(input_error(name, error.error_number));
  }
  return text;
}

}  // namespace

Result<std::string, Error> read_input(const Context& context, const std::string& file,
                                      std::size_t bytes_max) {
  if (file == "-") return read_bounded(*context.in.rdbuf(), "standard input", bytes_max);
  const io::AsInvoker invoker(file);
  const io::Fd fd(::open(file.c_str(), O_RDONLY | O_CLOEXEC));
  if (!fd) return Fail(input_error(file, errno));
  InputBuffer input(fd.get());
  auto text = read_bounded(input, file, bytes_max);
  if (text || text.error().code != Errc::kTooLarge) return text;
  return Fail(Error{Errc::kFile, text.error().text, "check that this is the right file"});
}

Result<std::string, Error> read_data(const Context& context, const std::string& argument) {
  if (argument != "-") return argument;
  return read_input(context, "-", kDataBytesMax);
}

Result<std::optional<std::string>, Error> read_line(const Context& context) {
  if (context.in.peek() == kEnd) return std::optional<std::string>();
  auto line = read_bounded(*context.in.rdbuf(), "a line of standard input", kDataBytesMax, '\n');
  if (!line) return Fail(line.error());
  return std::optional(*std::move(line));
}

}  // namespace ginnel::cli
