package ginnel

// #include "bridge.h"
import "C"

import (
	"context"
	"errors"
	"time"
	"unsafe"
)

// Message is a received message, request or reply. The application may keep it.
type Message struct {
	From          string // the sender's Id
	FromName      string // may be empty
	Channel       string
	Data          []byte
	Headers       map[string]string // nil if there are none
	ID            string            // the same in each redelivery of a durable message; otherwise empty
	DeliveryCount int               // of a durable message, including this delivery; otherwise 1
}

// SendOptions configures Send, Publish, SendAcked and Request.
type SendOptions struct {
	Headers map[string]string // at most 128, and 16 KiB; see ginnel/headers.h
}

// outgoing has the arguments that all sending calls share.
type outgoing struct {
	arguments
	peer, channel *C.char
	headers       **C.char
}

// send repeats attempt for as long as the send window is full.
func (n *Node) send(ctx context.Context, peer, channel string, options *SendOptions, attempt func(*outgoing) error) error {
	var o outgoing
	defer o.free()
	o.peer, o.channel, o.headers = o.text(peer), o.text(channel), o.pairs(orDefault(options).Headers)
	if o.err != nil {
		return o.err
	}
	return n.whenWritable(ctx, func() error { return attempt(&o) })
}

func (n *Node) whenWritable(ctx context.Context, attempt func() error) error {
	for ctx.Err() == nil {
		// Taken before the attempt, so that space that appears just after it is noticed.
		n.writableLock.Lock()
		writable := n.writable
		n.writableLock.Unlock()
		if err := attempt(); !errors.Is(err, ErrWouldBlock) {
			return err
		}
		select {
		case <-writable:
		case <-ctx.Done():
		case <-n.closed:
			return closedError()
		}
	}
	return contextError(ctx)
}

// Send queues a message of up to 16 MiB. It waits only while the window of this peer and channel is
// full. Messages arrive in order and without duplicates, or are reported by Flush and OnUndelivered.
func (n *Node) Send(ctx context.Context, peer, channel string, data []byte, options *SendOptions) error {
	return n.send(ctx, peer, channel, options, func(o *outgoing) error {
		converted := C.ginnel_send_options{size: C.sizeof_ginnel_send_options, headers: o.headers}
		return n.check(func(node *C.ginnel_node, failure *C.ginnel_error) {
			C.ginnel_send(node, o.peer, o.channel, unsafe.Pointer(&nonEmpty(data)[0]), C.size_t(len(data)), &converted, failure)
		})
	})
}

// Publish is like Send, to each node that currently subscribes to the channel.
func (n *Node) Publish(ctx context.Context, channel string, data []byte, options *SendOptions) error {
	return n.send(ctx, "", channel, options, func(o *outgoing) error {
		converted := C.ginnel_send_options{size: C.sizeof_ginnel_send_options, headers: o.headers}
		return n.check(func(node *C.ginnel_node, failure *C.ginnel_error) {
			C.ginnel_publish(node, o.channel, unsafe.Pointer(&nonEmpty(data)[0]), C.size_t(len(data)), &converted, failure)
		})
	})
}

// SendAcked sends a message and waits until a handler has returned nil for it. It returns the Id of
// that handler's node. After ErrTimeout, ErrCanceled or ErrUnreachable, the message may have been
// handled.
func (n *Node) SendAcked(ctx context.Context, peer, channel string, data []byte, options *SendOptions) (reached string, err error) {
	take := func(result *C.ginnel_result) { reached = C.GoString(*result.reached) }
	err = n.send(ctx, peer, channel, options, func(o *outgoing) error {
		peers := [1]*C.char{o.peer}
		converted := C.ginnel_send_acked_options{size: C.sizeof_ginnel_send_acked_options, headers: o.headers}
		return n.call(ctx, take, func(node *C.ginnel_node) *C.ginnel_future {
			return C.ginnel_send_acked(node, &peers[0], 1, o.channel, unsafe.Pointer(&nonEmpty(data)[0]), C.size_t(len(data)), timeout(ctx), &converted)
		})
	})
	return reached, err
}

// Flush waits until the receiving applications have handled everything queued so far. It returns
// the error of a message that has failed since the previous Flush.
func (n *Node) Flush(ctx context.Context) error {
	return n.call(ctx, nil, func(node *C.ginnel_node) *C.ginnel_future {
		return C.ginnel_flush(node, timeout(ctx))
	})
}

// Undelivered is a message of Send or Publish whose delivery was not confirmed.
type Undelivered struct {
	Peer           string // as given by the sender, or the Id
	Channel        string
	Data           []byte
	Headers        map[string]string
	MayHaveArrived bool
	Err            error
}

// OnUndelivered reports the messages that could not be delivered, in order. Unlike other handlers,
// this one runs on the library's thread, so that Shutdown waits for it. It must neither block nor
// use the node.
func (n *Node) OnUndelivered(handler func(Undelivered)) (*Subscription, error) {
	report := newCallback(func(argument unsafe.Pointer) {
		message := (*C.ginnel_undelivered)(argument)
		handler(Undelivered{
			Peer:           C.GoString(message.peer),
			Channel:        C.GoString(message.channel),
			Data:           C.GoBytes(message.data, C.int(message.data_size)),
			Headers:        fromPairs(message.headers),
			MayHaveArrived: message.outcome == C.GINNEL_UNKNOWN,
			Err:            fromError(message.error),
		})
	})
	return n.subscribe(report, func(node *C.ginnel_node, failure *C.ginnel_error) *C.ginnel_subscription {
		return C.go_on_undelivered(node, report.handle(), failure)
	})
}

// SubscribeOptions configures OnMessage.
type SubscribeOptions struct {
	// Concurrency is the number of messages that are handled at once, in which case their order is
	// lost. Producers of durable messages get as much credit. The default is 1.
	Concurrency int
	// After MaxRunningTime in its handler, a durable message counts as failed and is sent again. The
	// handler is not interrupted. The default is no limit.
	MaxRunningTime time.Duration
}

// ErrRejected, or an error that wraps it, is how a handler of OnMessage refuses a message permanently.
// A durable one becomes a dead letter.
var ErrRejected = errors.New("ginnel: the handler rejects the message")

// OnMessage calls handler for each message on a channel, or on all channels with a prefix such as
// "tele.*". The sender gets an error's text with ErrReplyFailed, and an outbox tries again.
func (n *Node) OnMessage(channel string, options *SubscribeOptions, handler func(Message) error) (*Subscription, error) {
	chosen := orDefault(options)
	var a arguments
	defer a.free()
	name := a.text(channel)
	if chosen.Concurrency < 0 {
		a.err = &Error{Code: ErrUsage, Text: "the concurrency is negative"}
	}
	if a.err != nil {
		return nil, a.err
	}
	converted := C.ginnel_subscribe_options{
		size:                C.sizeof_ginnel_subscribe_options,
		concurrency:         C.uint32_t(chosen.Concurrency),
		max_running_time_ms: milliseconds(chosen.MaxRunningTime),
	}
	open := func(node *C.ginnel_node, ready callback, failure *C.ginnel_error) *C.ginnel_inbox {
		return C.go_open_messages(node, name, ready.handle(), &converted, failure)
	}
	if chosen.Concurrency <= 1 {
		return n.serveInbox(open, func(inbox *C.ginnel_inbox, s *Subscription) bool {
			return handleBatch(inbox, s, handler)
		})
	}
	slots := make(chan struct{}, chosen.Concurrency)
	return n.serveInbox(open, func(inbox *C.ginnel_inbox, _ *Subscription) bool {
		return handleConcurrently(inbox, slots, handler)
	})
}

// After this time with one batch, other senders get their turn.
const batchTime = 5 * time.Millisecond

func handleBatch(inbox *C.ginnel_inbox, s *Subscription, handler func(Message) error) bool {
	batch := C.ginnel_inbox_take(inbox)
	if batch == nil {
		return false
	}
	var err error
	seen, start := 0, time.Now()
	for seen < int(batch.count) && err == nil && !s.isClosed() && (seen == 0 || time.Since(start) < batchTime) {
		err = handler(messageAt(batch, seen))
		seen++
	}
	failed := flag(err != nil)
	if errors.Is(err, ErrRejected) {
		failed = C.GINNEL_INBOX_REJECTED
	}
	withReason(err, func(reason *C.char) { C.ginnel_inbox_settle_with_reason(inbox, C.size_t(seen), failed, reason) })
	return true
}

// withReason passes the text of a handler's error, which may be nil, to settle.
func withReason(err error, settle func(*C.char)) {
	var reason *C.char
	if err != nil {
		reason = C.CString(err.Error())
		defer C.free(unsafe.Pointer(reason))
	}
	settle(reason)
}

func handleConcurrently(inbox *C.ginnel_inbox, slots chan struct{}, handler func(Message) error) bool {
	slots <- struct{}{}
	batch := C.ginnel_inbox_take(inbox)
	if batch == nil {
		<-slots
		return false
	}
	message := messageAt(batch, 0)
	delivery := C.ginnel_inbox_defer(inbox)
	go func() {
		defer func() { <-slots }()
		defer C.ginnel_delivery_free(delivery)
		if err := handler(message); err == nil {
			C.ginnel_delivery_complete(delivery)
		} else {
			withReason(err, func(reason *C.char) { C.ginnel_delivery_fail(delivery, flag(errors.Is(err, ErrRejected)), reason) })
		}
	}()
	return true
}

func messageAt(batch *C.ginnel_batch, index int) Message {
	ends := unsafe.Slice(batch.ends, batch.count)
	var start C.uint32_t
	if index > 0 {
		start = ends[index-1]
	}
	message := Message{
		From:          C.GoString(batch.from),
		FromName:      C.GoString(batch.from_name),
		Channel:       C.GoString(batch.channel),
		Data:          C.GoBytes(unsafe.Add(batch.data, start), C.int(ends[index]-start)),
		ID:            C.GoString(batch.id),
		DeliveryCount: int(batch.delivery_count),
	}
	if batch.headers != nil {
		message.Headers = fromPairs(unsafe.Slice(batch.headers, batch.count)[index])
	}
	return message
}
