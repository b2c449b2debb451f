// The exit codes of the command line. Scripts depend on the numbers, so they never change.
#pragma once

namespace ginnel {

inline constexpr int kExitOk = 0;
inline constexpr int kExitFailed = 1;
inline constexpr int kExitUsage = 2;
inline constexpr int kExitNotRunning = 3;
inline constexpr int kExitPermission = 4;
inline constexpr int kExitNotFound = 5;
inline constexpr int kExitUnreachable = 6;
inline constexpr int kExitConfig = 7;
inline constexpr int kExitDegraded = 8;
inline constexpr int kExitNoQuorum = 9;
inline constexpr int kExitOutcomeUnknown = 10;
// As in shells, 128 plus the number of the signal: SIGINT and SIGPIPE. No message is printed.
inline constexpr int kExitInterrupted = 130;
inline constexpr int kExitBrokenPipe = 141;

}  // namespace ginnel
