package ginnel_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand"
	"net"
	"os"
	"reflect"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ginnel"
)

// inParallel returns once count calls of f have returned.
func inParallel(count int, f func(index int)) {
	var calls sync.WaitGroup
	for i := 0; i < count; i++ {
		calls.Add(1)
		go func(index int) {
			defer calls.Done()
			f(index)
		}(i)
	}
	calls.Wait()
}

// Go keeps the threads that it has started, so their number afterward is also the highest.
func TestCancelingManyCallsTakesFewThreads(t *testing.T) {
	const calls = 2000
	// The runtime itself takes a thread for each processor.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(4))
	threads := func() int { return len(must(os.ReadDir("/proc/self/task"))) }
	before := threads()
	ctx, server, client := pair(t)
	pending, cancel := context.WithCancel(ctx)
	defer cancel()
	var started atomic.Int32
	must(server.OnRequest("wait", func(ctx context.Context, _ ginnel.Message) (ginnel.Reply, error) {
		if started.Add(1) == calls {
			cancel()
		}
		<-ctx.Done()
		return ginnel.Reply{}, ctx.Err()
	}))
	inParallel(calls, func(int) {
		_, err := client.Request(pending, "server", "wait", nil, nil)
		expectError(t, err, context.Canceled)
	})
	t.Logf("%d threads before, %d after", before, threads())
	if threads()-before > 64 {
		t.Fail()
	}
}

func TestLockAndFenceProtectACounter(t *testing.T) {
	ctx, server, client := pair(t)
	nodes := []*ginnel.Node{server, client}
	var holders atomic.Int32
	inParallel(2, func(index int) {
		node := nodes[index]
		for i := 0; i < 10; i++ {
			// An acquisition that is canceled at any moment must not keep the lock.
			if lock, err := node.Lock(within(t, time.Duration(rand.Intn(2000))*time.Microsecond), "counter"); err == nil {
				lock.Unlock()
			}
			lock := must(node.Lock(ctx, "counter"))
			if holders.Add(1) != 1 || lock.Err() != nil {
				t.Error("the lock is not exclusive")
			}
			entry, _ := node.KV().Get(lock.Context(), "counter")
			must(node.KV().Put(lock.Context(), "counter", append(entry.Value, 'x'), &ginnel.WriteOptions{Fence: lock.Fence()}))
			holders.Add(-1)
			lock.Unlock()
		}
	})
	if count := len(must(client.KV().Get(ctx, "counter")).Value); count != 20 {
		t.Error(count)
	}
	_, err := client.KV().Put(ctx, "counter", nil, &ginnel.WriteOptions{Fence: 1})
	expectError(t, err, ginnel.ErrFenced)
}

func TestContextOfALockEndsWithIt(t *testing.T) {
	ctx, server, client := pair(t)
	first := must(server.Lock(ctx, "leader"))
	_, err := client.TryLock(ctx, "leader")
	expectError(t, err, ginnel.ErrWouldBlock)
	first.Unlock()
	first.Unlock()
	expectError(t, first.Context().Err(), context.Canceled)
	expectError(t, first.Err(), ginnel.ErrClosed)

	third := join(ctx, t, server, "third")
	abandoned := must(third.Lock(ctx, "other"))
	third.Close()
	<-abandoned.Context().Done()
	abandoned.Unlock()

	second := must(client.Lock(ctx, "leader"))
	defer second.Unlock()
	server.Close() // the only hub
	<-second.Context().Done()
	if err := second.Err(); err == nil || errors.Is(err, ginnel.ErrClosed) {
		t.Error(err)
	}
}

func TestConditionalWrites(t *testing.T) {
	ctx, _, client := pair(t)
	kv := client.KV()
	_, err := kv.Get(ctx, "a/1")
	expectError(t, err, ginnel.ErrUnknownKey)
	create := &ginnel.WriteOptions{ExpectedRevision: new(uint64), RequestID: must(kv.NewRequestID(ctx))}
	revision := must(kv.Put(ctx, "a/1", []byte("x"), create))
	if repeated := must(kv.Put(ctx, "a/1", []byte("x"), create)); repeated != revision {
		t.Error(repeated, revision)
	}
	_, err = kv.Put(ctx, "a/1", nil, &ginnel.WriteOptions{ExpectedRevision: new(uint64)})
	expectError(t, err, ginnel.ErrConflict)
	other := revision + 1
	_, err = kv.Delete(ctx, "a/1", &ginnel.WriteOptions{ExpectedRevision: &other})
	expectError(t, err, ginnel.ErrConflict)
	must(kv.Put(ctx, "a/2", []byte("y"), nil))
	last := must(kv.Put(context.Background(), "a/3", nil, nil))
	entries, at, err := kv.List(ctx, "a/", &ginnel.ListOptions{After: "a/1", Limit: 1})
	if err != nil || len(entries) != 1 || string(entries[0].Value) != "y" || at < last {
		t.Error(entries, at, err)
	}
}

func TestReadModifyWriteLosesNoUpdateOfAnAbsentKey(t *testing.T) {
	const writers = 8
	ctx, _, client := pair(t)
	kv := client.KV()
	var firstReads sync.WaitGroup
	firstReads.Add(writers)
	inParallel(writers, func(int) {
		entry, _ := kv.Get(ctx, "counter")
		firstReads.Done()
		firstReads.Wait()
		for {
			_, err := kv.Put(ctx, "counter", append(entry.Value, 'x'), &ginnel.WriteOptions{ExpectedRevision: &entry.Revision})
			if !errors.Is(err, ginnel.ErrConflict) {
				check(err)
				return
			}
			entry = must(kv.Get(ctx, "counter"))
		}
	})
	if count := len(must(kv.Get(ctx, "counter")).Value); count != writers {
		t.Error(count)
	}
}

func TestWatchConvergesOnTheStore(t *testing.T) {
	ctx, server, client := pair(t)
	want, got := map[string]string{"k/0": "first"}, map[string]string{}
	last := must(server.KV().Put(ctx, "k/0", []byte("first"), nil))
	watching, cancel := context.WithCancel(ctx)
	defer cancel()
	watch := client.KV().Watch(watching, "k/")
	for i, seen := 0, uint64(0); i < 100; i++ {
		key := fmt.Sprint("k/", rand.Intn(5))
		if _, exists := want[key]; exists && rand.Intn(2) == 0 {
			delete(want, key)
			last = must(server.KV().Delete(ctx, key, nil))
		} else {
			want[key] = strconv.Itoa(i)
			last = must(server.KV().Put(ctx, key, []byte(want[key]), nil))
		}
		for i%10 == 9 && seen < last {
			changes, ok := <-watch
			if !ok || changes.Err != nil {
				t.Fatal(changes.Err)
			}
			for _, entry := range changes.Entries {
				if got[entry.Key] = string(entry.Value); entry.Deleted {
					delete(got, entry.Key)
				}
			}
			seen = changes.Revision
		}
		if i%10 == 9 && !reflect.DeepEqual(got, want) {
			t.Fatal(got, want)
		}
	}
	cancel()
	for range watch {
	}
	expectError(t, (<-client.KV().Watch(ctx, "\x00")).Err, ginnel.ErrUsage)
	watch = client.KV().Watch(context.Background(), "k/")
	<-watch
	client.Close()
	for range watch {
	}
}

func TestMembersJoinAndLeave(t *testing.T) {
	ctx, server, _ := pair(t)
	events := must(server.WatchMembers(ctx))
	await := func(name string, state ginnel.MemberState) {
		for member := range events {
			if member.Name == name && member.State == state {
				return
			}
		}
		t.Fatal(name, " never was ", state)
	}
	await("server", ginnel.Alive)
	third := join(ctx, t, server, "third")
	await("third", ginnel.Alive)
	third.Close()
	await("third", ginnel.Left)
	server.Close()
	for range events {
	}
}

func TestOutboxOutlivesItsHandleAndKeepsDeadLetters(t *testing.T) {
	ctx, server, client := pair(t)
	outbox := must(client.OpenOutbox(ctx, nil))
	for _, id := range []string{"good", "bad"} {
		must(outbox.Send(ctx, "server", "jobs", []byte(id), &ginnel.OutboxSendOptions{ID: id, Headers: map[string]string{"k": id}}))
	}
	outbox.Close()
	expectError(t, outbox.Flush(ctx), ginnel.ErrClosed)

	expired := make(chan ginnel.StoredMessage, 1)
	outbox = must(client.OpenOutbox(ctx, &ginnel.OutboxOptions{OnExpired: func(m ginnel.StoredMessage) error {
		expired <- m
		return nil
	}}))
	if outbox.Pending() != 2 {
		t.Error(outbox.Pending())
	}
	for concurrency := 1; concurrency <= 2; concurrency++ {
		consumer := must(server.OnMessage("jobs", &ginnel.SubscribeOptions{Concurrency: concurrency}, func(m ginnel.Message) error {
			if m.ID == "bad" {
				return fmt.Errorf("parsing: %w", ginnel.ErrRejected)
			}
			return nil
		}))
		if concurrency == 2 && must(outbox.RetryDeadLetter(ctx, "bad")) != 1 {
			t.Error("nothing to retry")
		}
		expectError(t, outbox.Flush(ctx), ginnel.ErrReplyFailed)
		letters := must(outbox.DeadLetters(ctx, 0))
		if len(letters) != 1 || letters[0].Headers["k"] != "bad" || letters[0].DeliveryCount != 1 {
			t.Errorf("%+v", letters)
		}
		consumer.Close()
	}
	if must(outbox.RemoveDeadLetter(ctx, "bad")) != 1 {
		t.Error("nothing to remove")
	}
	id := must(outbox.Send(ctx, "nobody", "jobs", nil, &ginnel.OutboxSendOptions{TTL: time.Millisecond}))
	check(outbox.Flush(ctx))
	if m := <-expired; m.ID != id {
		t.Errorf("%+v", m)
	}
	inParallel(8, func(index int) {
		if index == 0 {
			client.Close()
		}
		for {
			if _, err := outbox.Send(ctx, "server", "jobs", nil, nil); err != nil {
				expectError(t, err, ginnel.ErrClosed)
				return
			}
		}
	})
	outbox.Close()
}

func TestFailedSendStoresNothingUnlessItsOutcomeIsUnknown(t *testing.T) {
	ctx, _, client := pair(t)
	outbox := must(client.OpenOutbox(ctx, nil))
	var possible atomic.Int32
	inParallel(200, func(int) {
		pending, cancel := context.WithCancel(ctx)
		time.AfterFunc(time.Duration(rand.Intn(2000))*time.Microsecond, cancel)
		if _, err := outbox.Send(pending, "server", "jobs", nil, nil); err == nil || errors.Is(err, ginnel.ErrOutcomeUnknown) {
			possible.Add(1)
		}
	})
	must(outbox.Send(ctx, "server", "jobs", nil, nil)) // is committed after the others
	if stored := outbox.Pending() - 1; stored > int(possible.Load()) {
		t.Error(stored, "stored, but at most", possible.Load(), "reported")
	}
}

func BenchmarkWhoIs(b *testing.B) {
	ctx := context.Background()
	node := must(ginnel.Create(ctx, ginnel.Options{Name: "hub", Dir: b.TempDir() + "/node", Listen: "127.0.0.1:0"}))
	defer node.Close()
	listener := must(node.Listen(80))
	var connections [2]net.Conn
	connections[0] = must(node.DialContext(ctx, "tcp", "hub:80"))
	connections[1] = must(listener.Accept())
	address := connections[1].RemoteAddr().String()
	b.ResetTimer()
	for i := 0; i < b.N; i++ {
		must(node.WhoIs(address))
	}
	b.StopTimer()
	connections[0].Close()
	io.Copy(io.Discard, connections[1])
	connections[1].Close()
}
