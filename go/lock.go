package ginnel

// #include "bridge.h"
import "C"

import (
	"context"
	"sync"
	"unsafe"
)

// Lock is held by at most one program in the whole network. Unlock it before closing its node, or it
// stays held for another 10 s.
//
// A stalled program can lose a lock before it notices. Pass Fence with each write, so that the store
// rejects those of a former holder.
type Lock struct {
	fence    uint64
	ctx      context.Context
	cancel   context.CancelFunc
	lifetime *Subscription

	mutex  sync.Mutex
	handle *C.ginnel_lock
	err    error
}

// Lock waits for the lock with this name, which has 1 to 64 ASCII characters without spaces. Once it
// has returned, ctx no longer matters. At the deadline, it fails with ErrTimeout if the lock is
// still held elsewhere, and with ErrNoQuorum if the network has no Master.
func (n *Node) Lock(ctx context.Context, name string) (*Lock, error) {
	return n.acquire(ctx, name, timeout(ctx))
}

// TryLock is like Lock, but fails with ErrWouldBlock if the lock is held elsewhere.
func (n *Node) TryLock(ctx context.Context, name string) (*Lock, error) {
	return n.acquire(ctx, name, 0)
}

func (n *Node) acquire(ctx context.Context, name string, limit C.int64_t) (*Lock, error) {
	var a arguments
	defer a.free()
	converted := a.text(name)
	if a.err != nil {
		return nil, a.err
	}
	l := &Lock{}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	onLost := newCallback(func(reason unsafe.Pointer) { l.end(fromError((*C.ginnel_error)(reason))) })
	take := func(result *C.ginnel_result) { l.handle = result.lock }
	err := n.call(ctx, take, func(node *C.ginnel_node) *C.ginnel_future {
		return C.go_lock(node, converted, limit, onLost.handle())
	})
	if err != nil {
		l.cancel()
		onLost.release()
		return nil, err
	}
	l.fence = uint64(C.ginnel_lock_fence(l.handle))
	l.lifetime = n.newSubscription(func() {
		l.end(&Error{Code: ErrClosed, Text: "the lock was released, or its node was closed"})
		l.mutex.Lock()
		handle := l.handle
		l.handle = nil
		l.mutex.Unlock()
		C.ginnel_lock_free(handle) // waits for onLost, which takes the mutex
		onLost.release()
	})
	return l, nil
}

func (l *Lock) end(reason error) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if l.err == nil {
		l.err = reason
	}
	l.cancel()
}

// Fence returns the fencing token, which increases with each grant.
func (l *Lock) Fence() uint64 { return l.fence }

// Context returns a context for the work that the lock protects. It is canceled when the lock is
// lost or unlocked, or its node has closed. A lost lock is not granted again for at least 2 s.
func (l *Lock) Context() context.Context { return l.ctx }

// Err returns nil while the lock is held, and then the reason that it no longer is, which is
// ErrClosed after Unlock. It reads the clock, so it is right even after the program has been stalled.
func (l *Lock) Err() error {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if l.err == nil && C.ginnel_lock_is_held(l.handle) == 0 {
		return &Error{Code: ErrTimeout, Text: "the lock's lease has expired"}
	}
	return l.err
}

// Unlock releases the lock. Call it even if the lock was lost. Further calls have no effect.
func (l *Lock) Unlock() { l.lifetime.Close() }
