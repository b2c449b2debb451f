#include "cli/input.h"

#include <fcntl.h>

#include <cerrno>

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

Result<std::string, Error> read_bounded(std::streambuf& input, const std::string& name,
                                        std::size_t bytes_max) {
  std::string text(bytes_max + 1, '\0');
  try {
    text.resize(static_cast<std::size_t>(input.sgetn(text.data(), std::ssize(text))));
  } catch (const InputError& error) {
    return Fail(input_error(name, error.error_number));
  }
  if (text.size() <= bytes_max) return text;
  return Fail(Error{Errc::kFile, name + ": longer than " + std::to_string(bytes_max) + " bytes",
                    "check that this is the right file"});
}

}  // namespace

Result<std::string, Error> read_input(const Context& context, const std::string& file,
                                      std::size_t bytes_max) {
  if (file == "-") return read_bounded(*context.in.rdbuf(), "standard input", bytes_max);
  const io::AsInvoker invoker(file);
  const io::Fd fd(::open(file.c_str(), O_RDONLY | O_CLOEXEC));
  if (!fd) return Fail(input_error(file, errno));
  InputBuffer input(fd.get());
  return read_bounded(input, file, bytes_max);
}

}  // namespace ginnel::cli
