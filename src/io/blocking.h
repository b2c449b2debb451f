// Checks that the control thread never waits for the host, after Chromium's ScopedDisallowBlocking.
// That thread carries messages, locks and managed packets, all of which stop while it waits.
//
//   const DisallowBlocking control_thread;  // around the event loop
//   assert_may_block("fsync");              // wherever a disk or another process is waited for
//
// The state belongs to the calling thread. Scopes nest, and the innermost one applies.
#pragma once

namespace ginnel::io {

// Aborts a debug build inside a DisallowBlocking scope. Does nothing in a release build.
void assert_may_block(const char* operation);

class DisallowBlocking {
 public:
  DisallowBlocking();
  ~DisallowBlocking();
  DisallowBlocking(const DisallowBlocking&) = delete;

 private:
  bool was_allowed_;
};

// An exception, such as for a node that has stopped carrying traffic. Give the reason at each use.
class AllowBlocking {
 public:
  AllowBlocking();
  ~AllowBlocking();
  AllowBlocking(const AllowBlocking&) = delete;

 private:
  bool was_allowed_;
};

}  // namespace ginnel::io
