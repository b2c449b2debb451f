package ginnel

// #include "bridge.h"
import "C"

import (
	"sync/atomic"
	"unsafe"
)

// Subscription keeps a handler registered until it or its node is closed.
type Subscription struct {
	isClosing atomic.Bool
	cancel    func()
	closed    chan struct{}
}

// Close unregisters the handler, and returns nil. A handler may call it. It does not wait for
// running handlers, except one of OnUndelivered. Messages that remain go to the channel's next subscriber.
func (s *Subscription) Close() error {
	// Not sync.Once: the first call may be waiting for a callback that makes the second.
	if !s.isClosing.Swap(true) {
		s.cancel()
		close(s.closed)
	}
	return nil
}

func (n *Node) newSubscription(cancel func()) *Subscription {
	s := &Subscription{cancel: cancel, closed: make(chan struct{})}
	go func() {
		select {
		case <-n.closed:
			s.Close()
		case <-s.closed:
		}
	}()
	return s
}

// subscribe takes over handler, which open registers.
func (n *Node) subscribe(handler callback, open func(*C.ginnel_node, *C.ginnel_error) *C.ginnel_subscription) (*Subscription, error) {
	var handle *C.ginnel_subscription
	if err := n.check(func(node *C.ginnel_node, failure *C.ginnel_error) { handle = open(node, failure) }); err != nil {
		handler.release()
		return nil, err
	}
	return n.newSubscription(func() {
		C.ginnel_unsubscribe(handle)
		handler.release()
	}), nil
}

// serveInbox opens an inbox, and starts a goroutine that calls takeNext until that finds nothing,
// and again after each arrival. Handlers thus stay off the library's thread, and a slow one delays
// only its own channel.
func (n *Node) serveInbox(
	open func(*C.ginnel_node, callback, *C.ginnel_error) *C.ginnel_inbox,
	takeNext func(*C.ginnel_inbox, *Subscription) bool,
) (*Subscription, error) {
	arrivals := make(chan struct{}, 1)
	ready := newCallback(func(unsafe.Pointer) {
		select {
		case arrivals <- struct{}{}:
		default:
		}
	})
	var inbox *C.ginnel_inbox
	if err := n.check(func(node *C.ginnel_node, failure *C.ginnel_error) { inbox = open(node, ready, failure) }); err != nil {
		ready.release()
		return nil, err
	}
	s := n.newSubscription(func() { C.ginnel_inbox_stop(inbox) })
	go func() {
		defer ready.release()
		defer C.ginnel_inbox_free(inbox)
		for {
			select {
			case <-arrivals:
				for takeNext(inbox, s) {
				}
			case <-s.closed:
				return
			}
		}
	}()
	return s, nil
}

func (s *Subscription) isClosed() bool {
	select {
	case <-s.closed:
		return true
	default:
		return false
	}
}
