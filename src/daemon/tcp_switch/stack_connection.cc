#include "daemon/tcp_switch/stack_connection.h"

#include <cerrno>
#include <cstring>

#include <lwip/priv/tcp_priv.h>

namespace ginnel::tcp_switch {

StackConnection::StackConnection(tcp_pcb* pcb) : pcb_(pcb), is_connecting_(pcb->state == CLOSED) {
  pcb->flags |= TF_NODELAY;  // the application's socket has already applied Nagle's algorithm
  pcb->callback_arg = this;
  pcb->recv = [](void* self, tcp_pcb*, pbuf* data, err_t) -> err_t {
    static_cast<StackConnection*>(self)->handle_data(data);
    if (data) pbuf_free(data);
    return ERR_OK;
  };
  pcb->sent = [](void* self, tcp_pcb*, u16_t) -> err_t {
    static_cast<StackConnection*>(self)->wake();
    return ERR_OK;
  };
  pcb->errf = [](void* self, err_t reason) {
    static_cast<StackConnection*>(self)->handle_failure(reason == ERR_RST ? ECONNRESET : ETIMEDOUT);
  };
}

StackConnection::~StackConnection() {
  if (pcb_) tcp_abort(release());
}

Connection::IoResult StackConnection::read(Bytes out) {
  if (received_.empty()) {
    if (fin_received_) return {Status::kEof};
    return {error_ != 0 ? Status::kFailed : Status::kWouldBlock};
  }
  const auto size =
      static_cast<u16_t>(std::min<std::size_t>({out.size(), received_.size(), UINT16_MAX}));
  std::memcpy(out.data(), received_.data(), size);
  received_.erase(received_.begin(), received_.begin() + size);
  if (pcb_) tcp_recved(pcb_, size);
  return {Status::kOk, size};
}

// tcp_write() accepts all or nothing, and limits the number of segments as well as the bytes, so
// this writes one segment at a time.
Connection::IoResult StackConnection::write(ConstBytes bytes) {
  if (!pcb_) return {Status::kFailed};
  if (is_connecting_) return {Status::kWouldBlock};  // the peer can still lower the MSS
  ConstBytes rest = bytes;
  // lwIP derives the segment size from this value, and aborts if a peer makes that size shrink.
  pcb_->snd_wnd_max = UINT16_MAX;
  while (!rest.empty()) {
    const auto size = static_cast<u16_t>(std::min<std::size_t>(rest.size(), pcb_->mss));
    const u8_t flags =
        size < rest.size() ? TCP_WRITE_FLAG_COPY | TCP_WRITE_FLAG_MORE : TCP_WRITE_FLAG_COPY;
    if (tcp_write(pcb_, rest.data(), size, flags) != ERR_OK) break;
    rest = rest.subspan(size);
  }
  if (rest.size() == bytes.size()) return {Status::kWouldBlock};
  tcp_output(pcb_);
  return {Status::kOk, bytes.size() - rest.size()};
}

// The FIN gets its own segment. tcp_shutdown() would add it to the last unsent one, which truncates
// the stream if that is a retransmission, or if lwIP later splits it to fit a small window.
void StackConnection::shutdown_write() {
  if (!pcb_ || is_connecting_ || std::exchange(fin_queued_, true)) return;
  if (tcp_enqueue_flags(pcb_, TCP_FIN) != ERR_OK) return tcp_abort(pcb_);
  pcb_->state = pcb_->state == CLOSE_WAIT ? LAST_ACK : FIN_WAIT_1;
  tcp_output(pcb_);
  release_if_closed();
}

std::size_t StackConnection::unacknowledged() const { return pcb_ ? tcp_sndqueuelen(pcb_) : 0; }

void StackConnection::handle_connected() {
  is_connecting_ = false;
  wake();
}

void StackConnection::abandon(int reason) {
  tcp_close(release());
  handle_failure(reason);
}

void StackConnection::handle_data(pbuf* data) {
  if (data) {
    for (const pbuf* part = data; part; part = part->next) {
      const auto* const payload = static_cast<const std::byte*>(part->payload);
      received_.insert(received_.end(), payload, payload + part->len);
    }
  } else {
    fin_received_ = true;
    release_if_closed();
  }
  wake();
}

void StackConnection::handle_failure(int reason) {
  pcb_ = nullptr;
  error_ = std::exchange(is_connecting_, false) && reason == ECONNRESET ? ECONNREFUSED : reason;
  wake();
}

// lwIP now delivers the remaining data by itself, and frees the control block without notice.
void StackConnection::release_if_closed() {
  if (fin_received_ && fin_queued_) release();
}

tcp_pcb* StackConnection::release() {
  pcb_->callback_arg = nullptr;
  pcb_->recv = nullptr;
  pcb_->sent = nullptr;
  pcb_->errf = nullptr;
  return std::exchange(pcb_, nullptr);
}

}  // namespace ginnel::tcp_switch
