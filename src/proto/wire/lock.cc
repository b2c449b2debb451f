#include "proto/wire/lock.h"

#include <algorithm>

#include "crypto/sign.h"
#include "proto/wire/signing.h"

namespace ginnel::wire {
namespace {

constexpr std::uint8_t kNoWait = 1;
constexpr std::uint8_t kAllowProvisional = 2;

ByteVector grant_bytes(const crypto::NetworkPublic& network, const LockGrant& grant) {
  std::array<std::byte, 8 + kIdBytes> fixed{};
  Writer w(fixed);
  w.u64le(grant.fence);
  write_id(w, grant.holder);
  return make_signing_input("ginnel lock v1", {network.bytes(), fixed, bytes_of(grant.name)});
}

std::string read_lock_name(Reader& r) {
  std::string name(as_string_view(read_text8(r)));
  if (!is_lock_name(name)) r.fail();
  return name;
}

Id read_id_or_fail(Reader& r) {
  const auto id = read_id(r);
  if (!id) r.fail();
  return id.value_or(Id());
}

LockAcquire read_lock_acquire(Reader& r) {
  LockAcquire out;
  out.request_id = r.u64le();
  out.timestamp = r.u64le();
  const std::uint8_t flags = r.u8();
  if (flags > (kNoWait | kAllowProvisional)) r.fail();
  out.no_wait = (flags & kNoWait) != 0;
  out.allow_provisional = (flags & kAllowProvisional) != 0;
  out.name = read_lock_name(r);
  const std::uint64_t fence = r.u64le();
  if (fence == 0) return out;
  const Id hub = read_id_or_fail(r);
  out.proof = {fence, hub, read_key<crypto::Signature>(r)};
  return out;
}

LockRejected read_lock_rejected(Reader& r) {
  const std::uint8_t code = r.u8();
  if (code < 1 || code > 5) r.fail();
  return {static_cast<LockRejected::Code>(code), read_id_or_fail(r)};
}

LockEntries read_lock_entries(Reader& r) {
  LockEntries out;
  while (r.ok() && r.remaining() > 0) {
    if (out.size() == kLockEntriesMax) r.fail();
    LockEntry entry;
    entry.name = read_lock_name(r);
    entry.holder = read_id_or_fail(r);
    entry.fence = r.u64le();
    entry.waiters = r.u16le();
    out.push_back(std::move(entry));
  }
  return out;
}

struct WriteRequest {
  Writer& w;

  void operator()(const LockAcquire& acquire) const {
    const int flags =
        (acquire.no_wait ? kNoWait : 0) | (acquire.allow_provisional ? kAllowProvisional : 0);
    w.u64le(acquire.request_id).u64le(acquire.timestamp).u8(static_cast<std::uint8_t>(flags));
    write_text8(w, acquire.name);
    w.u64le(acquire.proof ? acquire.proof->fence : 0);
    if (!acquire.proof) return;
    write_id(w, acquire.proof->hub);
    w.put(acquire.proof->signature.bytes());
  }
  void operator()(const LockRelease& release) const {
    w.u64le(release.request_id);
    write_text8(w, release.name);
  }
  void operator()(const LockList& list) const { w.u64le(list.request_id); }
};

struct WriteResponse {
  Writer& w;

  void operator()(const LockHeld& held) const {
    w.u64le(held.timestamp).u64le(held.fence).put(held.signature.bytes());
  }
  void operator()(const LockQueued& queued) const {
    w.u64le(queued.timestamp);
    write_id(w, queued.holder);
  }
  void operator()(const LockRejected& rejected) const {
    w.u8(static_cast<std::uint8_t>(rejected.code));
    write_id(w, rejected.holder);
  }
  void operator()(const LockEntries& entries) const {
    for (const LockEntry& entry : entries) {
      write_text8(w, entry.name);
      write_id(w, entry.holder);
      w.u64le(entry.fence).u16le(entry.waiters);
    }
  }
};

}  // namespace

bool is_lock_name(std::string_view text) {
  return !text.empty() && text.size() <= kLockNameBytesMax &&
         std::ranges::all_of(text, [](char c) { return c > ' ' && c <= '~'; });
}

crypto::Signature sign_grant(const crypto::IdentitySecret& hub,
                             const crypto::NetworkPublic& network, const LockGrant& grant) {
  return crypto::sign(hub, grant_bytes(network, grant));
}

bool verify_grant(const crypto::IdentityPublic& hub, const crypto::NetworkPublic& network,
                  const LockGrant& grant, const crypto::Signature& signature) {
  return crypto::verify(hub, grant_bytes(network, grant), signature);
}

Result<LockRequest, Drop> parse_lock_request(ConstBytes body) {
  Reader r(body);
  LockRequest out;
  switch (r.u8()) {
    case 0: out.body = read_lock_acquire(r); break;
    case 1: {
      const std::uint64_t request_id = r.u64le();
      out.body = LockRelease{request_id, read_lock_name(r)};
      break;
    }
    case 2: out.body = LockList{r.u64le()}; break;
    default: return parse_error(r);
  }
  return finish(r, std::move(out));
}

void encode(const LockRequest& message, Writer& w) {
  w.u8(static_cast<std::uint8_t>(message.body.index()));
  std::visit(WriteRequest{w}, message.body);
}

Result<LockResponse, Drop> parse_lock_response(ConstBytes body) {
  Reader r(body);
  const std::uint8_t kind = r.u8();
  LockResponse out;
  out.request_id = r.u64le();
  const std::uint64_t timestamp = kind < 2 ? r.u64le() : 0;
  switch (kind) {
    case 0: {
      const std::uint64_t fence = r.u64le();
      out.body = LockHeld{timestamp, fence, read_key<crypto::Signature>(r)};
      break;
    }
    case 1: out.body = LockQueued{timestamp, read_id_or_fail(r)}; break;
    case 2: out.body = read_lock_rejected(r); break;
    case 3: out.body = read_lock_entries(r); break;
    default: return parse_error(r);
  }
  return finish(r, std::move(out));
}

void encode(const LockResponse& message, Writer& w) {
  w.u8(static_cast<std::uint8_t>(message.body.index())).u64le(message.request_id);
  std::visit(WriteResponse{w}, message.body);
}

}  // namespace ginnel::wire
