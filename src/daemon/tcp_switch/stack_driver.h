// The main loop of the child process that runs the TcpStack. See StackProcess for the other side.
#pragma once
#include <string_view>

namespace ginnel::tcp_switch {

/// The child's only argument, for each TcpStack::Mode.
inline constexpr std::string_view kHostStackArgument = "--ginnel-tcp=host";
inline constexpr std::string_view kTransparentStackArgument = "--ginnel-tcp=transparent";

/// Call at the start of main(). Does not return if this process was started by a StackProcess, with
/// a StackLink as standard input and the packet socket as standard output.
void run_stack_if_requested(int argc, char** argv);

}  // namespace ginnel::tcp_switch
