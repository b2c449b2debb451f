package ginnel

// #include "bridge.h"
import "C"

import (
	"context"
	"errors"
	"sync"
	"time"
	"unsafe"
)

// Outbox stores messages on disk until a handler of OnMessage has returned nil for them. Each arrives
// at least once, always with the same ID. Closing the node closes it.
type Outbox struct {
	onExpired callback
	lifetime  *Subscription
	gate      gate // its own, because Send can wait for the disk

	lock   sync.RWMutex // as in Node
	handle *C.ginnel_outbox
}

// OutboxOptions configures OpenOutbox.
type OutboxOptions struct {
	Path          string // default: outbox.db in the state directory; an attached or ephemeral node needs one
	MaxBytes      uint64 // the capacity; default: 256 MiB
	MaxDeliveries uint32 // the failed deliveries after which a message is a dead letter; default: no limit, but 20 for @any
	// OnExpired gets each message whose TTL has ended, in a goroutine of its own. The message is deleted
	// if it returns nil, and is otherwise reported again. Messages can have a TTL only if it is set.
	OnExpired func(StoredMessage) error
}

// StoredMessage is a message that an outbox has given up on. It may have arrived nevertheless.
type StoredMessage struct {
	ID            string
	Peer          string // as given to Send
	Channel       string
	Data          []byte
	Headers       map[string]string
	DeliveryCount int    // of a dead letter
	Reason        string // the latest failure
}

// OpenOutbox opens or creates an outbox, and resumes the delivery of its messages.
func (n *Node) OpenOutbox(ctx context.Context, options *OutboxOptions) (*Outbox, error) {
	chosen := orDefault(options)
	var a arguments
	defer a.free()
	converted := C.ginnel_outbox_options{
		size:           C.sizeof_ginnel_outbox_options,
		path:           a.text(chosen.Path),
		max_bytes:      C.uint64_t(chosen.MaxBytes),
		max_deliveries: C.uint32_t(chosen.MaxDeliveries),
	}
	if a.err != nil {
		return nil, a.err
	}
	o := &Outbox{gate: newGate()}
	if chosen.OnExpired != nil {
		o.onExpired = newCallback(func(report unsafe.Pointer) { go reportExpired((*C.ginnel_expired)(report), chosen.OnExpired) })
	}
	take := func(result *C.ginnel_result) { o.handle = result.outbox }
	err := n.call(ctx, take, func(node *C.ginnel_node) *C.ginnel_future {
		return C.go_outbox_open(node, converted, o.onExpired.handle())
	})
	if err != nil {
		o.onExpired.release()
		return nil, err
	}
	o.lifetime = n.newSubscription(func() {
		// Closing first ends the calls that wait for the disk while they share the lock.
		await(context.Background(), C.ginnel_outbox_close(o.handle), nil)
		o.lock.Lock()
		defer o.lock.Unlock()
		C.ginnel_outbox_free(o.handle)
		o.handle = nil
		o.onExpired.release()
	})
	return o, nil
}

func reportExpired(report *C.ginnel_expired, handler func(StoredMessage) error) {
	err := handler(StoredMessage{
		ID:      C.GoString(report.id),
		Peer:    C.GoString(report.peer),
		Channel: C.GoString(report.channel),
		Data:    C.GoBytes(report.data, C.int(report.data_size)),
		Headers: fromPairs(report.headers),
		Reason:  fromError(report.error).Error(),
	})
	C.ginnel_expired_free(report, flag(err != nil))
}

// Close commits the pending calls, releases the file and returns nil. It does not wait for delivery,
// which resumes when the file is opened again. Later calls fail with ErrClosed.
func (o *Outbox) Close() error {
	o.lifetime.Close()
	<-o.lifetime.closed // the node may be closing it
	return nil
}

// call is like Node.call. It frees a, and fails with its error.
func (o *Outbox) call(ctx context.Context, a *arguments, take func(*C.ginnel_result), start func(*C.ginnel_outbox) *C.ginnel_future) error {
	defer a.free()
	if a.err != nil {
		return a.err
	}
	if err := contextError(ctx); err != nil {
		return err
	}
	var future *C.ginnel_future
	o.lock.RLock()
	isOpen := o.handle != nil
	if isOpen {
		o.gate.run(func() { future = start(o.handle) })
	}
	o.lock.RUnlock()
	if !isOpen {
		return &Error{Code: ErrClosed, Text: "the outbox is closed"}
	}
	return await(ctx, future, take)
}

// change is like call, for a call that goes on after ctx has ended.
func (o *Outbox) change(ctx context.Context, a *arguments, take func(*C.ginnel_result), start func(*C.ginnel_outbox) *C.ginnel_future) error {
	hasStarted := false
	err := o.call(ctx, a, take, func(outbox *C.ginnel_outbox) *C.ginnel_future {
		hasStarted = true
		return start(outbox)
	})
	if hasStarted && (errors.Is(err, ErrTimeout) || errors.Is(err, ErrCanceled)) {
		return &Error{Code: ErrOutcomeUnknown, Text: "the outbox may or may not have been changed: " + err.(*Error).Text}
	}
	return err
}

// OutboxSendOptions configures Outbox.Send.
type OutboxSendOptions struct {
	ID      string        // up to 64 bytes; default: a random one
	TTL     time.Duration // how long delivery is attempted; default: no limit
	Headers map[string]string
}

// Send stores a message, and returns its ID once it is on disk. Concurrent calls share a commit. It
// fails with ErrLimit if the outbox is full, and with ErrFile if the disk is full or has failed.
//
// If ctx ends during the call, it fails with ErrOutcomeUnknown, and may still store the message. Set
// an ID if you repeat it, so that the receiver can recognize a duplicate.
func (o *Outbox) Send(ctx context.Context, peer, channel string, data []byte, options *OutboxSendOptions) (id string, err error) {
	chosen := orDefault(options)
	var a arguments
	to, on := a.text(peer), a.text(channel)
	converted := C.ginnel_outbox_send_options{
		size:    C.sizeof_ginnel_outbox_send_options,
		ttl_ms:  milliseconds(chosen.TTL),
		id:      a.text(chosen.ID),
		headers: a.pairs(chosen.Headers),
	}
	take := func(result *C.ginnel_result) { id = C.GoString(result.text) }
	err = o.change(ctx, &a, take, func(outbox *C.ginnel_outbox) *C.ginnel_future {
		return C.ginnel_outbox_send(outbox, to, on, unsafe.Pointer(&nonEmpty(data)[0]), C.size_t(len(data)), &converted)
	})
	return id, err
}

// Flush waits until each message so far has been handled, has expired or is a dead letter. It fails
// with ErrReplyFailed if one has become a dead letter since the previous Flush.
func (o *Outbox) Flush(ctx context.Context) error {
	return o.call(ctx, &arguments{}, nil, func(outbox *C.ginnel_outbox) *C.ginnel_future {
		return C.ginnel_outbox_flush(outbox, timeout(ctx))
	})
}

// Pending returns the number of stored messages, without the dead letters, or 0 after Close.
func (o *Outbox) Pending() int {
	o.lock.RLock()
	defer o.lock.RUnlock()
	return int(C.ginnel_outbox_pending(o.handle))
}

// OldestAge returns how long the oldest of the pending messages has been stored, or 0.
func (o *Outbox) OldestAge() time.Duration {
	o.lock.RLock()
	defer o.lock.RUnlock()
	return time.Duration(C.ginnel_outbox_oldest_age_ms(o.handle)) * time.Millisecond
}

// LastError returns the latest failure to deliver a message, or nil if the outbox has been empty since.
func (o *Outbox) LastError() error {
	o.lock.RLock()
	defer o.lock.RUnlock()
	return check(func(failure *C.ginnel_error) { C.ginnel_outbox_last_error(o.handle, failure) })
}

// DeadLetters returns the oldest messages that were rejected or have reached MaxDeliveries. A limit
// of 0 selects 100.
func (o *Outbox) DeadLetters(ctx context.Context, limit uint) (letters []StoredMessage, err error) {
	take := func(result *C.ginnel_result) {
		letters = fromItems(result, func(letter *C.ginnel_dead_letter) StoredMessage {
			return StoredMessage{
				ID:            C.GoString(letter.id),
				Peer:          C.GoString(letter.peer),
				Channel:       C.GoString(letter.channel),
				Data:          C.GoBytes(letter.data, C.int(letter.data_size)),
				Headers:       fromPairs(letter.headers),
				DeliveryCount: int(letter.delivery_count),
				Reason:        C.GoString(letter.reason),
			}
		})
	}
	converted := C.ginnel_dead_letter_options{size: C.sizeof_ginnel_dead_letter_options, limit: C.size_t(limit)}
	err = o.call(ctx, &arguments{}, take, func(outbox *C.ginnel_outbox) *C.ginnel_future {
		return C.ginnel_outbox_dead_letters(outbox, &converted)
	})
	return letters, err
}

// RetryDeadLetter sends the dead letters with this ID again, without a TTL, and returns their number.
// As with Send, the error may be ErrOutcomeUnknown.
func (o *Outbox) RetryDeadLetter(ctx context.Context, id string) (count int, err error) {
	var a arguments
	converted := a.text(id)
	take := func(result *C.ginnel_result) { count = int(result.count) }
	err = o.change(ctx, &a, take, func(outbox *C.ginnel_outbox) *C.ginnel_future {
		return C.ginnel_outbox_retry_dead_letter(outbox, converted)
	})
	return count, err
}

// RemoveDeadLetter deletes the dead letters with this ID, and returns their number.
// As with Send, the error may be ErrOutcomeUnknown.
func (o *Outbox) RemoveDeadLetter(ctx context.Context, id string) (count int, err error) {
	var a arguments
	converted := a.text(id)
	take := func(result *C.ginnel_result) { count = int(result.count) }
	err = o.change(ctx, &a, take, func(outbox *C.ginnel_outbox) *C.ginnel_future {
		return C.ginnel_outbox_remove_dead_letter(outbox, converted)
	})
	return count, err
}
