package ginnel_test

import (
	"context"
	"net"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"ginnel"
)

// daemon is a hub in a process of its own, which a test may stall or kill.
type daemon struct {
	program, dir string
	process      *exec.Cmd
}

// attachToDaemon starts a daemon, and returns a node that is attached to it.
func attachToDaemon(t *testing.T) (context.Context, *daemon, *ginnel.Node) {
	d := &daemon{program: os.Getenv("GINNEL_TEST_PROGRAM"), dir: t.TempDir() + "/hub"}
	if d.program == "" {
		t.Skip("GINNEL_TEST_PROGRAM must name the ginnel command")
	}
	probe := must(net.ListenPacket("udp", "127.0.0.1:0"))
	address := probe.LocalAddr().String()
	probe.Close()
	check(d.command("init", "--hub", "--name", "hub", "--listen", address, "--public", address).Run())
	check(d.command("config", "set", "tun.enable", "no").Run())
	d.start()
	t.Cleanup(d.kill)
	ctx := within(t, time.Minute)
	node := must(ginnel.Attach(ctx, ginnel.AttachOptions{Dir: d.dir, Wait: true, Linger: time.Second}))
	t.Cleanup(func() { node.Close() })
	return ctx, d, node
}

func (d *daemon) command(arguments ...string) *exec.Cmd {
	return exec.Command(d.program, append([]string{"--dir", d.dir}, arguments...)...)
}

func (d *daemon) start() {
	d.process = d.command("up", "--foreground")
	check(d.process.Start())
}

func (d *daemon) kill() {
	d.process.Process.Kill()
	d.process.Wait()
}

func (d *daemon) stall() (resume func()) {
	check(d.process.Process.Signal(syscall.SIGSTOP))
	must(syscall.Wait4(d.process.Process.Pid, nil, syscall.WUNTRACED, nil))
	return func() { check(d.process.Process.Signal(syscall.SIGCONT)) }
}

func TestInterruptedWriteHasAnUnknownOutcome(t *testing.T) {
	ctx, hub, node := attachToDaemon(t)
	kv := node.KV()
	must(kv.Put(ctx, "key", nil, nil))
	defer hub.stall()()
	_, err := kv.Put(within(t, 300*time.Millisecond), "key", nil, nil)
	expectError(t, err, ginnel.ErrOutcomeUnknown)
	_, err = kv.Delete(within(t, 300*time.Millisecond), "key", nil)
	expectError(t, err, ginnel.ErrOutcomeUnknown)
	canceled, cancel := context.WithCancel(ctx)
	time.AfterFunc(300*time.Millisecond, cancel)
	_, err = kv.Put(canceled, "key", nil, nil)
	expectError(t, err, ginnel.ErrOutcomeUnknown)
	_, err = kv.Put(canceled, "key", nil, nil)
	expectError(t, err, context.Canceled) // it has not started
}

func TestRestartOfTheDaemonMakesNoMemberLeave(t *testing.T) {
	ctx, hub, node := attachToDaemon(t)
	member := join(ctx, t, node, "member")
	events := must(node.WatchMembers(ctx))
	await := func(isAlive bool) {
		for event := range events {
			if event.State == ginnel.Left {
				t.Fatal("the daemon has not seen anyone leave: ", event)
			}
			if event.Name == "member" && (event.State == ginnel.Alive) == isAlive {
				return
			}
		}
		t.Fatal("the member's state was not reported; alive: ", isAlive)
	}
	await(true)
	hub.kill()
	member.Close()
	hub.start()
	await(false)
}
