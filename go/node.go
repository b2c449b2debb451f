// Package ginnel makes a Go program a node of a Ginnel network, or attaches it to the local daemon.
// It offers sockets, messages, requests, outboxes, locks, the key-value store and the member list.
// It wraps the C library, which pkg-config must find. The build tag ginnel_static links that statically.
//
//	node, err := ginnel.Join(ctx, ginnel.Options{Token: os.Getenv("GINNEL_TOKEN"), Name: "web"})
//	...
//	defer node.Close()
//	listener, err := node.Listen(80)
//	...
//	http.Serve(listener, handler)
//
// A peer is a name, an Id, a service or Any. A context's deadline is the call's timeout, and
// canceling the context cancels the call. A nil pointer to options selects the defaults. All methods
// may be called from any goroutine, including handlers.
package ginnel

// #include "bridge.h"
import "C"

import (
	"context"
	"fmt"
	"sync"
	"time"
	"unsafe"
)

// Any is the peer that stands for one live node that serves the channel or port.
// Any + ":role=web" considers only the nodes with that ACL tag.
const Any = C.GINNEL_ANY

// LogLevel is the severity of a log line.
type LogLevel int

// The levels of Options.Log.
const (
	LogInfo    LogLevel = C.GINNEL_LOG_INFO
	LogWarning LogLevel = C.GINNEL_LOG_WARNING
	LogError   LogLevel = C.GINNEL_LOG_ERROR
)

// Options configures Join and Create. Each field has a default.
type Options struct {
	Token         string        // only needed to enroll
	Name          string        // default: the host name
	Dir           string        // the state directory; default: $XDG_STATE_HOME/ginnel/NAME
	Listen        string        // "ADDR:PORT"; default: the port saved in Dir
	PublicAddress string        // the "HOST:PORT" of a new hub; default: Listen
	Via           []string      // the "HOST:PORT" of hubs at which to enroll, besides the token's
	Linger        time.Duration // how long Close waits for unfinished work; default: 10 s
	// Log receives the node's log. It must neither block nor use the node.
	Log func(level LogLevel, text string)
}

// AttachOptions configures Attach.
type AttachOptions struct {
	Dir    string        // the daemon's state directory; default: that of the ginnel command
	Wait   bool          // wait for a daemon that is not running, until the context ends
	Linger time.Duration // as in Options
}

// Node is a member of a network. It must be closed.
type Node struct {
	id, name string
	log      callback
	closed   chan struct{}
	gate     gate

	// Calls share the lock while they are in the library, so that Shutdown can free the handle.
	lock   sync.RWMutex
	handle *C.ginnel_node

	writableLock sync.Mutex
	writable     chan struct{} // closed and replaced whenever a full window has space again
}

// Join starts a node, and first enrolls it with the token if its state directory has no identity.
// The node connects in the background. Without a deadline, enrollment may take up to 15 s.
func Join(ctx context.Context, options Options) (*Node, error) { return start(ctx, false, options) }

// Create starts a hub, and first creates a network if its state directory has no identity.
func Create(ctx context.Context, options Options) (*Node, error) { return start(ctx, true, options) }

func start(ctx context.Context, create bool, options Options) (*Node, error) {
	a := arguments{err: contextError(ctx)}
	defer a.free()
	converted := C.ginnel_options{
		size:           C.sizeof_ginnel_options,
		token:          a.text(options.Token),
		name:           a.text(options.Name),
		dir:            a.text(options.Dir),
		listen:         a.text(options.Listen),
		public_address: a.text(options.PublicAddress),
		via:            a.list(options.Via),
		linger_ms:      milliseconds(options.Linger),
		// The library counts whole seconds. Rounding down lets it say why it failed.
		timeout_ms: timeout(ctx) / 1000 * 1000,
	}
	if a.err != nil {
		return nil, a.err
	}
	var log callback
	if options.Log != nil {
		log = newCallback(func(argument unsafe.Pointer) {
			line := (*C.go_log_line)(argument)
			options.Log(LogLevel(line.level), C.GoString(line.text))
		})
	}
	return newNode(ctx, C.go_start(flag(create), converted, log.handle()), log)
}

// Attach uses the node of the local daemon. If the daemon restarts, subscriptions and listeners
// resume, and calls fail with ErrNotRunning in the meantime.
func Attach(ctx context.Context, options AttachOptions) (*Node, error) {
	a := arguments{err: contextError(ctx)}
	defer a.free()
	converted := C.ginnel_attach_options{
		size:      C.sizeof_ginnel_attach_options,
		dir:       a.text(options.Dir),
		linger_ms: milliseconds(options.Linger),
	}
	if options.Wait {
		converted.timeout_ms = timeout(ctx)
	}
	if a.err != nil {
		return nil, a.err
	}
	return newNode(ctx, C.ginnel_attach(&converted), 0)
}

func newNode(ctx context.Context, starting *C.ginnel_future, log callback) (*Node, error) {
	n := &Node{log: log, closed: make(chan struct{}), gate: newGate(), writable: make(chan struct{})}
	if err := await(ctx, starting, func(result *C.ginnel_result) { n.handle = result.node }); err != nil {
		log.release()
		return nil, err
	}
	var text [256]C.char
	C.ginnel_id(n.handle, &text[0], C.size_t(len(text)))
	n.id = C.GoString(&text[0])
	C.ginnel_name(n.handle, &text[0], C.size_t(len(text)))
	n.name = C.GoString(&text[0])

	onWritable := newCallback(func(unsafe.Pointer) {
		n.writableLock.Lock()
		defer n.writableLock.Unlock()
		close(n.writable)
		n.writable = make(chan struct{})
	})
	_, err := n.subscribe(onWritable, func(node *C.ginnel_node, failure *C.ginnel_error) *C.ginnel_subscription {
		return C.go_on_writable(node, onWritable.handle(), failure)
	})
	if err != nil {
		n.Close()
		return nil, err
	}
	return n, nil
}

// ID returns this node's Id.
func (n *Node) ID() string { return n.id }

// Name returns this node's name.
func (n *Node) Name() string { return n.name }

// WaitOnline waits until the node has registered with a hub. At the deadline, it returns the reason
// that it has not, such as ErrHubUnreachable.
func (n *Node) WaitOnline(ctx context.Context) error {
	return n.call(ctx, nil, func(node *C.ginnel_node) *C.ginnel_future {
		return C.ginnel_wait_online(node, timeout(ctx))
	})
}

// WaitVisible waits until the other nodes know this node's subscriptions and listeners, so that
// Publish and Any find them.
func (n *Node) WaitVisible(ctx context.Context) error {
	return n.call(ctx, nil, func(node *C.ginnel_node) *C.ginnel_future {
		return C.ginnel_wait_visible(node, timeout(ctx))
	})
}

// InviteOptions has the terms of a token.
type InviteOptions struct {
	Uses uint32            // default: 1
	TTL  time.Duration     // default: one hour
	Tags map[string]string // the ACL tags of the nodes that use it
}

// Invite returns a token for Join. It fails with ErrDenied unless this node has an unencrypted
// admin key, as one from Create does.
func (n *Node) Invite(ctx context.Context, options *InviteOptions) (token string, err error) {
	terms := orDefault(options)
	var a arguments
	defer a.free()
	invitation := C.ginnel_invitation{
		size:   C.sizeof_ginnel_invitation,
		uses:   C.uint32_t(terms.Uses),
		ttl_ms: milliseconds(terms.TTL),
		tags:   a.pairs(terms.Tags),
	}
	if a.err != nil {
		return "", a.err
	}
	take := func(result *C.ginnel_result) { token = C.GoString(result.text) }
	err = n.call(ctx, take, func(node *C.ginnel_node) *C.ginnel_future {
		return C.ginnel_admin_invite(node, &invitation)
	})
	return token, err
}

// Close is Shutdown without a context.
func (n *Node) Close() error { return n.Shutdown(context.Background()) }

// Shutdown waits for sent and received messages, unanswered requests and accepted connections,
// until the linger time or ctx has ended. It then closes the node with its subscriptions and
// listeners. A handler that calls it waits for itself, so it should use another goroutine.
//
// It fails with ErrUnreachable if messages remained undelivered, and with ErrClosed if it is
// called again.
func (n *Node) Shutdown(ctx context.Context) error {
	var closing *C.ginnel_future
	if err := n.use(func(node *C.ginnel_node) { closing = C.ginnel_shutdown(node, nil) }); err != nil {
		return err
	}
	var undelivered C.size_t
	if err := await(ctx, closing, func(result *C.ginnel_result) { undelivered = result.count }); err != nil {
		return err // another call is closing the node, and will free it
	}
	close(n.closed)
	n.lock.Lock()
	defer n.lock.Unlock()
	C.ginnel_close(n.handle)
	n.handle = nil
	n.log.release()
	if undelivered > 0 {
		return &Error{Code: ErrUnreachable, Text: fmt.Sprintf("messages not delivered before closing: %d", undelivered)}
	}
	return nil
}

// use runs f unless the node has been freed.
func (n *Node) use(f func(*C.ginnel_node)) error {
	n.lock.RLock()
	defer n.lock.RUnlock()
	if n.handle == nil {
		return closedError()
	}
	n.gate.run(func() { f(n.handle) })
	return nil
}

// check runs a function of the node that does not wait.
func (n *Node) check(call func(*C.ginnel_node, *C.ginnel_error)) (err error) {
	run := func(node *C.ginnel_node) { err = check(func(failure *C.ginnel_error) { call(node, failure) }) }
	if closed := n.use(run); closed != nil {
		return closed
	}
	return err
}

// call starts a future, unless ctx has ended, and awaits it.
func (n *Node) call(ctx context.Context, take func(*C.ginnel_result), start func(*C.ginnel_node) *C.ginnel_future) error {
	if err := contextError(ctx); err != nil {
		return err
	}
	var future *C.ginnel_future
	if err := n.use(func(node *C.ginnel_node) { future = start(node) }); err != nil {
		return err
	}
	return await(ctx, future, take)
}

func orDefault[T any](options *T) (value T) {
	if options != nil {
		value = *options
	}
	return value
}
