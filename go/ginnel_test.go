package ginnel_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"ginnel"
)

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func expectError(t *testing.T, err error, targets ...error) {
	t.Helper()
	for _, target := range targets {
		if !errors.Is(err, target) {
			t.Errorf("got %v, want %v", err, target)
		}
	}
}

func within(t *testing.T, limit time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	t.Cleanup(cancel)
	return ctx
}

func join(ctx context.Context, t *testing.T, hub *ginnel.Node, name string) *ginnel.Node {
	token := must(hub.Invite(ctx, &ginnel.InviteOptions{Tags: map[string]string{"role": name}}))
	node := must(ginnel.Join(ctx, ginnel.Options{
		Token: token, Name: name, Dir: t.TempDir() + "/node", Listen: "127.0.0.1:0", Linger: time.Second}))
	t.Cleanup(func() { node.Close() })
	check(node.WaitOnline(ctx))
	return node
}

// pair returns a hub and a member.
func pair(t *testing.T) (ctx context.Context, server, client *ginnel.Node) {
	ctx = within(t, time.Minute)
	server = must(ginnel.Create(ctx, ginnel.Options{
		Name: "server", Dir: t.TempDir() + "/node", Listen: "127.0.0.1:0", Linger: time.Second,
		Log: func(ginnel.LogLevel, string) {}}))
	t.Cleanup(func() { server.Close() })
	return ctx, server, join(ctx, t, server, "client")
}

func serveHello(node *ginnel.Node) net.Listener {
	listener := must(node.Listen(80))
	go http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		caller, err := node.WhoIs(r.RemoteAddr)
		fmt.Fprint(w, caller.Name, " ", caller.Tags["role"], " ", err)
	}))
	return listener
}

func get(node *ginnel.Node, url string) string {
	client := http.Client{Transport: &http.Transport{DialContext: node.DialContext, DisableKeepAlives: true}}
	response := must(client.Get(url))
	defer response.Body.Close()
	return string(must(io.ReadAll(response.Body)))
}

func TestHTTPServerKnowsItsCallers(t *testing.T) {
	_, server, client := pair(t)
	serveHello(server)
	var requests sync.WaitGroup
	for i := 0; i < 32; i++ {
		requests.Add(1)
		go func() {
			defer requests.Done()
			if got := get(client, "http://server/"); got != "client client <nil>" {
				t.Error(got)
			}
		}()
	}
	requests.Wait()
	_, err := server.WhoIs("127.0.0.1:80")
	expectError(t, err, ginnel.ErrUnknownPeer)
}

func TestReverseProxyAppendsTheCaller(t *testing.T) {
	_, server, client := pair(t)
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.Header.Get("X-Forwarded-For"))
	}))
	defer backend.Close()
	proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(backend.URL)))
	go http.Serve(must(server.Listen(80)), proxy)

	request := must(http.NewRequest("GET", "http://server/", nil))
	request.Header.Set("X-Forwarded-For", "192.0.2.1")
	response := must((&http.Transport{DialContext: client.DialContext, DisableKeepAlives: true}).RoundTrip(request))
	defer response.Body.Close()
	chain := strings.Split(string(must(io.ReadAll(response.Body))), ", ")
	if len(chain) != 2 || net.ParseIP(chain[1]) == nil || must(server.WhoIs(chain[1])).ID != client.ID() {
		t.Errorf("the backend got %q", chain)
	}
}

func TestAbortedUploadIsReset(t *testing.T) {
	ctx, server, client := pair(t)
	listener := must(server.Listen(7))
	for _, want := range []error{nil, syscall.ECONNRESET} {
		dialed := must(client.DialContext(ctx, "tcp", "server:7"))
		accepted := must(listener.Accept())
		defer accepted.Close()
		must(dialed.Write([]byte("part")))
		must(io.ReadFull(accepted, make([]byte, 4)))
		if want != nil {
			check(dialed.(interface{ SetLinger(int) error }).SetLinger(0))
		}
		dialed.Close()
		_, err := io.Copy(io.Discard, accepted)
		expectError(t, err, want)
	}
}

func TestJoinTriesFurtherAddresses(t *testing.T) {
	ctx, hub, _ := pair(t)
	options := ginnel.Options{
		Token: must(hub.Invite(ctx, nil)), Name: "late", Dir: t.TempDir() + "/node", Via: []string{"127.0.0.1:1", "127.0.0.1:2"}}
	hub.Close()
	_, err := ginnel.Join(within(t, 2*time.Second), options)
	if !strings.Contains(fmt.Sprint(err), "127.0.0.1:1, 127.0.0.1:2") {
		t.Fatal(err)
	}
}

func TestDialNamesTheNodeThatItReached(t *testing.T) {
	ctx, hub, client := pair(t)
	web := join(ctx, t, hub, "web")
	for _, node := range []*ginnel.Node{hub, web} {
		serveHello(node)
		check(node.WaitVisible(ctx))
	}
	for i := 0; i < 4; i++ {
		conn := must(client.DialContext(ctx, "tcp", ginnel.Any+":role=web:80"))
		if want := (ginnel.Addr{Peer: web.ID(), Port: 80}); conn.RemoteAddr() != want {
			t.Errorf("reached %v, want %v", conn.RemoteAddr(), want)
		}
		conn.Close()
	}
	_, err := client.DialContext(ctx, "tcp", "web:81")
	expectError(t, err, ginnel.ErrNotServed)
	_, err = client.DialContext(ctx, "udp", "web:80")
	expectError(t, err, ginnel.ErrUsage)
}

func TestHalfClosedConnectionCarriesTheResponse(t *testing.T) {
	ctx, server, client := pair(t)
	listener := must(server.Listen(7))
	go func() {
		conn := must(listener.Accept())
		defer conn.Close()
		must(conn.Write(must(io.ReadAll(conn))))
	}()
	conn := must(client.DialContext(ctx, "tcp", "server:7"))
	defer conn.Close()
	data := make([]byte, 1<<20)
	rand.Read(data)
	must(conn.Write(data))
	check(conn.(interface{ CloseWrite() error }).CloseWrite())
	if !bytes.Equal(must(io.ReadAll(conn)), data) {
		t.Error("the echo differs")
	}
}

func TestMessagesArriveInOrderThroughAFullWindow(t *testing.T) {
	ctx, server, client := pair(t)
	const count = 200 // of 64 KiB, which is three windows
	release := make(chan struct{})
	received := make(chan ginnel.Message, count)
	must(server.OnMessage("data", nil, func(m ginnel.Message) error {
		<-release
		received <- m
		return nil
	}))
	send := func(ctx context.Context, i int) error {
		options := ginnel.SendOptions{Headers: map[string]string{"n": strconv.Itoa(i)}}
		return client.Send(ctx, "server", "data", bytes.Repeat([]byte{byte(i)}, 64<<10), &options)
	}
	next := 0
	for ; ; next++ {
		if err := send(within(t, 300*time.Millisecond), next); err != nil {
			expectError(t, err, ginnel.ErrTimeout, context.DeadlineExceeded)
			break
		}
	}
	close(release)
	for ; next < count; next++ {
		check(send(ctx, next))
	}
	check(client.Flush(ctx))
	for i := 0; i < count; i++ {
		m := <-received
		if m.Headers["n"] != strconv.Itoa(i) || m.Data[len(m.Data)-1] != byte(i) || m.From != client.ID() {
			t.Fatalf("message %d has the headers %v", i, m.Headers)
		}
	}
}

func TestPublishAndAcknowledgments(t *testing.T) {
	ctx, server, client := pair(t)
	must(server.OnMessage("jobs.*", nil, func(m ginnel.Message) error {
		if len(m.Data) == 0 {
			return errors.New("empty")
		}
		return nil
	}))
	check(server.WaitVisible(ctx))
	// cgo must not mistake the neighbor of the bytes for an argument.
	holder := &struct {
		neighbor *int
		bytes    [8]byte
	}{neighbor: new(int)}
	check(client.Publish(ctx, "jobs.a", holder.bytes[:], nil))
	check(client.Flush(ctx))
	if reached := must(client.SendAcked(ctx, ginnel.Any, "jobs.a", []byte("x"), nil)); reached != server.ID() {
		t.Errorf("reached %q", reached)
	}
	_, err := client.SendAcked(ctx, "server", "jobs.a", nil, nil)
	expectError(t, err, ginnel.ErrReplyFailed)

	reports := make(chan ginnel.Undelivered, 1)
	must(client.OnUndelivered(func(report ginnel.Undelivered) { reports <- report }))
	check(client.Publish(ctx, "nobody", []byte("lost"), nil))
	expectError(t, client.Flush(ctx), ginnel.ErrNoSubscriber)
	if report := <-reports; string(report.Data) != "lost" || report.MayHaveArrived {
		t.Errorf("%+v", report)
	}
	expectError(t, client.Send(ctx, "server\x00other", "jobs.a", nil, nil), ginnel.ErrUsage)
}

func TestConcurrentHandlersRunTogether(t *testing.T) {
	ctx, server, client := pair(t)
	var running sync.WaitGroup
	running.Add(4)
	must(server.OnMessage("jobs", &ginnel.SubscribeOptions{Concurrency: 4}, func(ginnel.Message) error {
		running.Done()
		running.Wait()
		return nil
	}))
	for i := 0; i < 4; i++ {
		check(client.Send(ctx, "server", "jobs", nil, nil))
	}
	check(client.Flush(ctx))
}

func TestRequestsCarryHeadersAndErrors(t *testing.T) {
	ctx, server, client := pair(t)
	must(server.OnRequest("api", func(ctx context.Context, m ginnel.Message) (ginnel.Reply, error) {
		switch string(m.Data) {
		case "missing":
			return ginnel.Reply{}, fmt.Errorf("wrapped: %w", &ginnel.Failure{Code: 404, Text: "no such row"})
		case "denied":
			return ginnel.Reply{}, ginnel.ErrDenied
		case "nested":
			_, err := server.Request(ctx, "client", "unserved", nil, nil)
			return ginnel.Reply{}, err
		}
		return ginnel.Reply{Data: m.Data, Headers: m.Headers}, nil
	}))
	options := ginnel.SendOptions{Headers: map[string]string{"traceparent": "00-1", "b": ""}}
	reply := must(client.Request(ctx, "server", "api", []byte("echo"), &options))
	if got := fmt.Sprint(string(reply.Data), reply.Headers, reply.FromName); got != "echomap[b: traceparent:00-1]server" {
		t.Error(got)
	}
	_, err := client.Request(ctx, "server", "api", []byte("missing"), nil)
	var failure *ginnel.Error
	if !errors.As(err, &failure) || failure.ApplicationCode != 404 || !strings.Contains(failure.Text, "no such row") {
		t.Error(err)
	}
	_, err = client.Request(ctx, "server", "api", []byte("denied"), nil)
	expectError(t, err, ginnel.ErrDenied)
	_, err = client.Request(ctx, "server", "api", []byte("nested"), nil)
	expectError(t, err, ginnel.ErrReplyFailed)
}

func TestEndOfTheContextReachesTheHandler(t *testing.T) {
	ctx, server, client := pair(t)
	call, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 2)
	must(server.OnRequest("slow", func(ctx context.Context, _ ginnel.Message) (ginnel.Reply, error) {
		cancel()
		<-ctx.Done()
		ended <- ctx.Err()
		time.Sleep(time.Second) // so that the caller's timeout comes first
		return ginnel.Reply{}, ctx.Err()
	}))
	_, err := client.Request(call, "server", "slow", nil, nil)
	expectError(t, err, ginnel.ErrCanceled, context.Canceled)
	select {
	case err := <-ended:
		expectError(t, err, context.Canceled)
	case <-ctx.Done():
		t.Fatal("the handler was not canceled")
	}
	_, err = client.Request(within(t, 200*time.Millisecond), "server", "slow", nil, nil)
	expectError(t, err, ginnel.ErrTimeout, context.DeadlineExceeded)
}

// Whatever is in progress, closing ends every call and goroutine.
func TestCloseDuringRandomCalls(t *testing.T) {
	before := runtime.NumGoroutine()
	ctx, server, client := pair(t)
	listener := serveHello(server)
	echo := func(_ context.Context, m ginnel.Message) (ginnel.Reply, error) {
		return ginnel.Reply{Data: m.Data}, nil
	}
	must(server.OnRequest("echo", echo))
	must(server.OnMessage("data", nil, func(ginnel.Message) error { return nil }))
	closeIfOpen := func(closer io.Closer, err error) error {
		if err == nil {
			closer.Close()
		}
		return err
	}
	operations := []func(context.Context) error{
		func(ctx context.Context) error { return client.Send(ctx, "server", "data", make([]byte, 999), nil) },
		func(ctx context.Context) error { return client.Flush(ctx) },
		func(ctx context.Context) error { return closeIfOpen(client.DialContext(ctx, "tcp", "server:80")) },
		func(ctx context.Context) error { return closeIfOpen(client.OnRequest("other", echo)) },
		func(ctx context.Context) error { return closeIfOpen(client.Listen(uint16(1 + rand.Intn(9)))) },
		func(ctx context.Context) error {
			_, err := client.Request(ctx, "server", "echo", nil, nil)
			return err
		},
	}
	var callers sync.WaitGroup
	for i := 0; i < 8; i++ {
		callers.Add(1)
		go func() {
			defer callers.Done()
			for err := error(nil); !errors.Is(err, net.ErrClosed); {
				call, cancel := context.WithCancel(ctx)
				timer := time.AfterFunc(time.Duration(rand.Intn(5000))*time.Microsecond, cancel)
				err = operations[rand.Intn(len(operations))](call)
				timer.Stop()
				cancel()
			}
		}()
	}
	time.Sleep(time.Second)
	for i := 0; i < 2; i++ {
		callers.Add(1)
		go func() {
			defer callers.Done()
			client.Close()
		}()
	}
	callers.Wait()
	expectError(t, client.Close(), ginnel.ErrClosed)
	server.Close()
	_, err := listener.Accept()
	expectError(t, err, net.ErrClosed)
	for runtime.NumGoroutine() > before {
		if ctx.Err() != nil {
			t.Fatalf("%d goroutines remain", runtime.NumGoroutine()-before)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func TestStartFailsWithACode(t *testing.T) {
	ctx := within(t, time.Minute)
	_, err := ginnel.Join(ctx, ginnel.Options{Token: "nonsense", Name: "a", Dir: t.TempDir() + "/node"})
	expectError(t, err, ginnel.ErrTokenMalformed)
	_, err = ginnel.Attach(ctx, ginnel.AttachOptions{Dir: t.TempDir()})
	expectError(t, err, ginnel.ErrNotRunning)
	waiting, cancel := context.WithCancel(context.Background())
	time.AfterFunc(100*time.Millisecond, cancel)
	_, err = ginnel.Attach(waiting, ginnel.AttachOptions{Dir: t.TempDir(), Wait: true})
	expectError(t, err, context.Canceled)
}

func TestAttachedProgramServesAndCalls(t *testing.T) {
	dir := os.Getenv("GINNEL_TEST_HUB")
	if dir == "" {
		t.Skip("GINNEL_TEST_HUB must name the state directory of a running hub")
	}
	ctx := within(t, time.Minute)
	attached := must(ginnel.Attach(ctx, ginnel.AttachOptions{Dir: dir}))
	defer attached.Close()
	client := join(ctx, t, attached, "client")
	serveHello(attached)
	if got := get(client, "http://"+attached.Name()+"/"); got != "client client <nil>" {
		t.Error(got)
	}
	must(client.OnRequest("who", func(_ context.Context, m ginnel.Message) (ginnel.Reply, error) {
		return ginnel.Reply{Data: []byte(m.From)}, nil
	}))
	if reply := must(attached.Request(ctx, "client", "who", nil, nil)); string(reply.Data) != attached.ID() {
		t.Errorf("%q", reply.Data)
	}
}
