#include "crypto/ipsec_mb.h"

#include "crypto/thread_memory.h"

#if defined(__linux__) && defined(__x86_64__) && __has_include(<intel-ipsec-mb.h>)
#include <dlfcn.h>
#include <intel-ipsec-mb.h>
#include <sys/auxv.h>

#include <atomic>
#include <memory>
#include <optional>
#include <string>

#include "base/assert.h"
#include "crypto/libraries.h"

namespace ginnel::crypto::detail {
namespace {

struct IpsecMb {
  decltype(&alloc_mb_mgr) allocate;
  decltype(&init_mb_mgr_auto) initialize;
  decltype(&free_mb_mgr) free;
};

std::optional<IpsecMb> load_ipsec_mb() {
  if (::getauxval(AT_BASE) == 0) return std::nullopt;  // a static program cannot load libraries
  // Without AVX-512, libcrypto is faster for full-size packets.
  if (!__builtin_cpu_supports("x86-64-v4")) return std::nullopt;
  const std::string name = "libIPSec_MB.so." + std::to_string(IMB_VERSION_NUM >> 16);
  void* const library = ::dlopen(name.c_str(), RTLD_NOW | RTLD_LOCAL);
  if (!library) return std::nullopt;
  const auto find = [&]<class Function>(Function& function, const char* symbol) {
    function = reinterpret_cast<Function>(::dlsym(library, symbol));
    return function != nullptr;
  };
  IpsecMb out{};
  decltype(&imb_get_version) version = nullptr;
  // The header's macros read the library's structures, which change between minor releases.
  const bool is_usable = find(version, "imb_get_version") &&
                         version() >> 8 == IMB_VERSION_NUM >> 8 &&
                         find(out.allocate, "alloc_mb_mgr") &&
                         find(out.initialize, "init_mb_mgr_auto") && find(out.free, "free_mb_mgr");
  return is_usable ? std::optional(out) : std::nullopt;
}

// A manager takes 200 KiB and holds no key, so all sessions of a thread share one.
class ThreadManager {
 public:
  ThreadManager() {
    static const std::optional<IpsecMb> library = load_ipsec_mb();
    if (!library) return;
    manager_ = {library->allocate(0), library->free};
    if (manager_) library->initialize(manager_.get(), nullptr);
    if (manager_ && manager_->imb_errno != 0) manager_.reset();
  }

  static IMB_MGR* get(bool may_create = true) {
    if (is_destroyed) return nullptr;
    std::optional<ThreadManager>& own = instance();
    if (!own && !may_create) return nullptr;
    return (own ? *own : own.emplace()).manager_.get();
  }
  static void release() {
    if (!is_destroyed) instance().reset();
  }

 private:
  static std::optional<ThreadManager>& instance() {
    // Destructors of other thread-local objects may still encrypt.
    thread_local struct Holder {
      ~Holder() { is_destroyed = true; }
      std::optional<ThreadManager> manager;
    } holder;
    return holder.manager;
  }

  static inline thread_local bool is_destroyed = false;
  std::unique_ptr<IMB_MGR, decltype(&free_mb_mgr)> manager_{nullptr, nullptr};
};

std::atomic<bool> is_ipsec_mb_enabled = true;

}  // namespace

bool ipsec_mb_aead(Direction direction, const SymmetricKey& key, ConstBytes nonce, ConstBytes in,
                   Bytes out, Bytes tag) {
  // The library rejects the null pointer that an empty span may have.
  if (in.empty() || !is_ipsec_mb_enabled.load(std::memory_order_relaxed)) return false;
  // The heartbeats of an idle node are not worth a manager's memory.
  IMB_MGR* const manager = ThreadManager::get(/*may_create=*/in.size() >= 512);
  if (!manager) return false;
  const bool seals = direction == Direction::kSeal;
  IMB_JOB* const job = IMB_GET_NEXT_JOB(manager);
  *job = {};
  job->cipher_mode = IMB_CIPHER_CHACHA20_POLY1305;
  job->hash_alg = IMB_AUTH_CHACHA20_POLY1305;
  job->cipher_direction = seals ? IMB_DIR_ENCRYPT : IMB_DIR_DECRYPT;
  job->chain_order = seals ? IMB_ORDER_CIPHER_HASH : IMB_ORDER_HASH_CIPHER;
  job->enc_keys = job->dec_keys = key.raw();
  job->key_len_in_bytes = 32;
  job->iv = raw(nonce);
  job->iv_len_in_bytes = nonce.size();
  job->src = raw(in);
  job->dst = raw(out);
  job->msg_len_to_cipher_in_bytes = job->msg_len_to_hash_in_bytes = in.size();
  job->auth_tag_output = raw(tag);
  job->auth_tag_output_len_in_bytes = tag.size();
  // This cipher is not multi-buffer, so a job is complete once it has been submitted.
  const IMB_JOB* const done = IMB_SUBMIT_JOB(manager);
  GINNEL_ASSERT(done == job && done->status == IMB_STATUS_COMPLETED);
  return true;
}

bool enable_ipsec_mb(bool is_enabled) {
  is_ipsec_mb_enabled = is_enabled;
  return is_enabled && ThreadManager::get();
}

}  // namespace ginnel::crypto::detail

void ginnel::crypto::release_thread_memory() { detail::ThreadManager::release(); }

#else

namespace ginnel::crypto::detail {

bool ipsec_mb_aead(Direction, const SymmetricKey&, ConstBytes, ConstBytes, Bytes, Bytes) {
  return false;
}
bool enable_ipsec_mb(bool) { return false; }

}  // namespace ginnel::crypto::detail

void ginnel::crypto::release_thread_memory() {}

#endif
