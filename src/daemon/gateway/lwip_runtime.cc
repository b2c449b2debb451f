#include "daemon/gateway/lwip_runtime.h"

#include <unistd.h>

#include <csetjmp>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <new>

#include <lwip/init.h>
#include <lwip/ip.h>
#include <lwip/priv/tcp_priv.h>

namespace ginnel::gateway::lwip {
namespace {

// Precedes each of lwIP's allocations, and links it into a circular list.
struct alignas(std::max_align_t) Block {
  Block* previous = this;
  Block* next = this;
};

constinit Block permanent_blocks, resettable_blocks;
bool is_initialized = false;
bool is_failed = false;
struct sigaction previous_action;
thread_local void* volatile recovery_point = nullptr;  // a sigjmp_buf

void* allocate(std::size_t bytes) {
  const FatalScope fatal;
  void* const memory = std::malloc(sizeof(Block) + bytes);
  if (!memory) return nullptr;
  Block& list = is_initialized ? resettable_blocks : permanent_blocks;
  Block* const block = new (memory) Block{&list, list.next};
  list.next->previous = block;
  list.next = block;
  return block + 1;
}

void deallocate(Block* block) {
  const FatalScope fatal;
  block->previous->next = block->next;
  block->next->previous = block->previous;
  std::free(block);
}

// A signal from another process, such as systemd's watchdog, stays fatal.
void handle_abort(int, siginfo_t* info, void*) {
  if (recovery_point && info->si_pid == ::getpid())
    siglongjmp(*static_cast<sigjmp_buf*>(recovery_point), 1);
  ::sigaction(SIGABRT, &previous_action, nullptr);
  ::raise(SIGABRT);
}

// Since glibc 2.41, abort() bypasses the handler on a thread that blocks the signal.
void unblock_abort() {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGABRT);
  ::pthread_sigmask(SIG_UNBLOCK, &signals, nullptr);
}

void initialize() {
  lwip_init();
  // The first connection adds an entry to lwIP's private timer list, which reset() cannot clear.
  // We never run that list, so this happens only once.
  tcp_active_pcbs = tcp_new();
  tcp_timer_needed();
  is_initialized = true;

  struct sigaction action{};
  action.sa_sigaction = handle_abort;
  action.sa_flags = SA_SIGINFO | SA_NODEFER;  // saves run() a system call for the signal mask
  ::sigaction(SIGABRT, &action, &previous_action);
}

}  // namespace

// The packet filter keeps lwIP from using its other lists, such as those for reassembly.
void reset() {
  if (!is_initialized) initialize();
  for (tcp_pcb** const list : tcp_pcb_lists) *list = nullptr;
  tcp_input_pcb = nullptr;
  netif_list = netif_default = nullptr;
  ip_data = {};
  for (Block* block = resettable_blocks.next; block != &resettable_blocks;) {
    block = block->next;
    deallocate(block->previous);
  }
  is_failed = false;
}

bool has_failed() { return is_failed; }

std::size_t allocated_blocks() {
  std::size_t out = 0;
  for (Block* block = resettable_blocks.next; block != &resettable_blocks; block = block->next)
    ++out;
  return out;
}

bool run(void (*function)(const void*), const void* argument) {
  if (is_failed) return false;
  if (recovery_point) return function(argument), true;
  [[maybe_unused]] thread_local const bool kUnblocked = (unblock_abort(), true);
  sigjmp_buf point;
  if (sigsetjmp(point, 0) == 0) {
    recovery_point = &point;
    function(argument);
  } else {
    is_failed = true;
  }
  recovery_point = nullptr;
  return !is_failed;
}

FatalScope::FatalScope() : suspended_(recovery_point) { recovery_point = nullptr; }
FatalScope::~FatalScope() { recovery_point = suspended_; }

}  // namespace ginnel::gateway::lwip

// These replace all of lwIP's mem.c, in the shared library as well as in the static one.
extern "C" {

[[gnu::visibility("default")]] void mem_init() {}
[[gnu::visibility("default")]] void* mem_trim(void* memory, mem_size_t) { return memory; }

[[gnu::visibility("default")]] void* mem_malloc(mem_size_t bytes) {
  return ginnel::gateway::lwip::allocate(bytes);
}

[[gnu::visibility("default")]] void* mem_calloc(mem_size_t count, mem_size_t bytes) {
  void* const memory = mem_malloc(count * bytes);
  return memory ? std::memset(memory, 0, count * bytes) : nullptr;
}

[[gnu::visibility("default")]] void mem_free(void* memory) {
  namespace lwip = ginnel::gateway::lwip;
  if (memory) lwip::deallocate(static_cast<lwip::Block*>(memory) - 1);
}

}  // extern "C"
