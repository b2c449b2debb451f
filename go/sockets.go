package ginnel

// #include "bridge.h"
import "C"

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"
	"unsafe"
)

// Addr is a port of a node. It implements net.Addr.
type Addr struct {
	Peer string // the node's Id
	Port uint16
}

// Network returns "ginnel".
func (a Addr) Network() string { return "ginnel" }

// String returns an address for DialContext.
func (a Addr) String() string { return fmt.Sprintf("%s:%d", a.Peer, a.Port) }

type listener struct {
	net.Listener
	node     *Node
	lifetime *Subscription
	addr     Addr
}

func (l *listener) Addr() net.Addr { return l.addr }

func (l *listener) Close() error { return l.lifetime.Close() }

// The name of the Unix socket from which the node connects; see ginnel_listen.
var connectorName = regexp.MustCompile(`^(?:([0-9.]+)-)?([0-9]+)$`)

func (l *listener) Accept() (net.Conn, error) {
	socket, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	directory, name := path.Split(socket.RemoteAddr().String())
	fields := connectorName.FindStringSubmatch(name)
	if fields == nil || path.Clean(directory) != path.Dir(l.Listener.Addr().String()) {
		return socket, nil // another program of this user
	}
	c := &acceptedConn{unixConn: socket.(unixConn), listener: l, remote: socket.RemoteAddr()}
	if ip := net.ParseIP(fields[1]); ip != nil { // the node may not know the caller's address
		number, _ := strconv.ParseUint(fields[2], 10, 64)
		c.remote = &net.TCPAddr{IP: ip, Port: int(1024 + number%(65536-1024))}
	}
	return c, nil
}

// The methods that net.UnixConn shares with net.TCPConn, other than those that bypass Read.
type unixConn interface {
	net.Conn
	syscall.Conn
	CloseRead() error
	CloseWrite() error
	SetReadBuffer(bytes int) error
	SetWriteBuffer(bytes int) error
}

type acceptedConn struct {
	unixConn
	listener *listener
	remote   net.Addr
}

func (c *acceptedConn) LocalAddr() net.Addr  { return c.listener.addr }
func (c *acceptedConn) RemoteAddr() net.Addr { return c.remote }

// A Unix socket cannot be reset, but the node forgets a connection that was truncated.
func (c *acceptedConn) Read(data []byte) (int, error) {
	size, err := c.unixConn.Read(data)
	if err != io.EOF {
		return size, err
	}
	if _, unknown := c.listener.node.WhoIs(c.unixConn.RemoteAddr().String()); unknown != nil {
		reset := os.NewSyscallError("read", syscall.ECONNRESET)
		err = &net.OpError{Op: "read", Net: "tcp", Source: c.LocalAddr(), Addr: c.remote, Err: reset}
	}
	return size, err
}

// Listen accepts the members' TCP connections to a port of this node, under the access rule
// tcp/PORT. Closing the node closes the listener.
//
// A connection's RemoteAddr is a *net.TCPAddr with the caller's overlay address, and a port that
// only tells connections apart. It has CloseWrite, and Read fails with ECONNRESET if it is truncated.
func (n *Node) Listen(port uint16) (net.Listener, error) {
	var fd C.int
	s, err := n.subscribe(0, func(node *C.ginnel_node, failure *C.ginnel_error) *C.ginnel_subscription {
		return C.ginnel_listen(node, C.uint16_t(port), &fd, nil, failure)
	})
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(fd), "ginnel listener")
	defer file.Close()
	socket, err := net.FileListener(file)
	if err != nil {
		s.Close()
		return nil, err
	}
	l := &listener{Listener: socket, node: n, addr: Addr{n.id, port}}
	l.lifetime = n.newSubscription(func() {
		s.Close()
		socket.Close()
	})
	return l, nil
}

type conn struct {
	*net.TCPConn
	remote Addr
}

func (c *conn) RemoteAddr() net.Addr { return c.remote }

// Without it, a dial to a peer that is switched off would wait forever, as net/http sets no deadline.
const defaultDialTimeout = 30 * time.Second

// DialContext connects to "PEER:PORT", and fits http.Transport. The network is "tcp", "tcp4", "tcp6"
// or "ginnel". The connection's RemoteAddr is an Addr with the node that was reached. It has
// CloseWrite, and fails with ECONNRESET if it is truncated. Without a deadline, the timeout is 30 s.
func (n *Node) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, defaultDialTimeout)
		defer cancel()
	}
	// Not net.SplitHostPort, which rejects the colon in "@any:role=web".
	colon := strings.LastIndexByte(address, ':')
	port, err := strconv.ParseUint(address[colon+1:], 10, 16)
	isTCP := network == "tcp" || network == "tcp4" || network == "tcp6" || network == "ginnel"
	if colon < 0 || err != nil || !isTCP {
		return nil, &Error{Code: ErrUsage, Text: fmt.Sprintf("cannot dial %s %q: expected tcp and PEER:PORT", network, address)}
	}
	var a arguments
	defer a.free()
	peer := a.text(strings.Trim(address[:colon], "[]"))
	if a.err != nil {
		return nil, a.err
	}
	var file *os.File
	remote := Addr{Port: uint16(port)}
	take := func(result *C.ginnel_result) {
		file, remote.Peer = os.NewFile(uintptr(result.fd), "ginnel connection"), C.GoString(result.text)
	}
	err = n.call(ctx, take, func(node *C.ginnel_node) *C.ginnel_future {
		return C.ginnel_dial(node, peer, C.uint16_t(port), timeout(ctx))
	})
	if err != nil {
		return nil, err
	}
	defer file.Close()
	socket, err := net.FileConn(file)
	if err != nil {
		return nil, err
	}
	return &conn{socket.(*net.TCPConn), remote}, nil
}

// Identity is who a peer is, according to its certificate and the network's admins.
type Identity struct {
	ID    string
	Name  string            // empty unless the access rules accept it as the peer's
	Tags  map[string]string // ACL tags, which the peer cannot set itself
	Owner string            // empty if the node has none
}

// WhoIs returns the peer behind a connection from Listen, given its RemoteAddr().String() or an
// http.Request's RemoteAddr. It fails with ErrUnknownPeer unless a peer has connected from there.
//
// An address proves nothing by itself. Do not pass one from another listener, or one that a
// middleware has taken from a header such as X-Forwarded-For.
func (n *Node) WhoIs(remoteAddr string) (identity Identity, err error) {
	var a arguments
	defer a.free()
	name := a.text(remoteAddr)
	if a.err != nil {
		return identity, a.err
	}
	take := newCallback(func(argument unsafe.Pointer) {
		peer := (*C.ginnel_identity)(argument)
		identity = Identity{C.GoString(peer.id), C.GoString(peer.name), fromPairs(peer.tags), C.GoString(peer.owner)}
	})
	defer take.release()
	err = n.check(func(node *C.ginnel_node, failure *C.ginnel_error) {
		C.go_whois(node, name, take.handle(), failure)
	})
	return identity, err
}
