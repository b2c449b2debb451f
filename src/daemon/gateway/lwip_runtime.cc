#include "daemon/gateway/lwip_runtime.h"

#include <dlfcn.h>

#include <csetjmp>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <new>
#include <string_view>

#include <lwip/init.h>
#include <lwip/ip.h>
#include <lwip/priv/tcp_priv.h>
#include <lwip/sys.h>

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
thread_local sigjmp_buf* volatile recovery_point = nullptr;

void* allocate(std::size_t bytes) {
  void* const memory = std::malloc(sizeof(Block) + bytes);
  if (!memory) return nullptr;
  Block& list = is_initialized ? resettable_blocks : permanent_blocks;
  Block* const block = new (memory) Block{&list, list.next};
  list.next->previous = block;
  list.next = block;
  return block + 1;
}

void deallocate(Block* block) {
  block->previous->next = block->next;
  block->next->previous = block->previous;
  std::free(block);
}

bool is_in_shared_lwip(const void* code) {
  Dl_info info{};
  if (::dladdr(code, &info) == 0 || !info.dli_fname) return false;
  const std::string_view path = info.dli_fname;
  return path.substr(path.rfind('/') + 1).starts_with("liblwip");
}

// Does what POSIX specifies for abort().
[[noreturn]] void abort_process() {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGABRT);
  ::pthread_sigmask(SIG_UNBLOCK, &signals, nullptr);
  std::raise(SIGABRT);
  std::signal(SIGABRT, SIG_DFL);
  std::raise(SIGABRT);
  std::_Exit(128 + SIGABRT);  // the first process of a container ignores the signal
}

void initialize() {
  lwip_init();
  // The first connection adds an entry to lwIP's private timer list, which reset() cannot clear.
  // We never run that list, so this happens only once.
  tcp_active_pcbs = tcp_new();
  tcp_timer_needed();
  is_initialized = true;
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

}  // namespace ginnel::gateway::lwip

extern "C" {

// A static lwIP is compiled to call this instead of abort().
[[noreturn]] void ginnel_lwip_abort() {
  namespace lwip = ginnel::gateway::lwip;
  if (lwip::recovery_point) siglongjmp(*lwip::recovery_point, 1);
  lwip::abort_process();
}

// A shared lwIP binds to this definition. The C library's checks of the stack, the heap and buffer
// sizes do not, so they stay fatal even within lwIP. Weak, because a static C library has its own.
[[gnu::weak, gnu::visibility("default")]] void abort() noexcept {
  namespace lwip = ginnel::gateway::lwip;
  if (lwip::recovery_point && lwip::is_in_shared_lwip(__builtin_return_address(0)))
    ginnel_lwip_abort();
  lwip::abort_process();
}

// One thread at a time uses lwIP, and an assertion could leave its mutex locked.
[[gnu::visibility("default")]] sys_prot_t sys_arch_protect() { return 0; }
[[gnu::visibility("default")]] void sys_arch_unprotect(sys_prot_t) {}

// These replace all of lwIP's mem.c, in the shared library as well as in the static one.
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
