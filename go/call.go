package ginnel

// #include "bridge.h"
import "C"

import (
	"context"
	"strings"
	"time"
	"unsafe"
)

// arguments owns the C copies of a call's arguments.
type arguments struct {
	memory []unsafe.Pointer
	err    error // set if an argument cannot be represented in C
}

func (a *arguments) text(s string) *C.char {
	// C would cut the string short, and so address another peer or channel.
	if strings.IndexByte(s, 0) >= 0 {
		a.err = &Error{Code: ErrUsage, Text: "a string contains a NUL byte"}
	}
	copied := C.CString(s)
	a.memory = append(a.memory, unsafe.Pointer(copied))
	return copied
}

// pairs returns name, value, ..., NULL, or nil for an empty map.
func (a *arguments) pairs(values map[string]string) **C.char {
	var flat []string
	for name, value := range values {
		flat = append(flat, name, value)
	}
	return a.list(flat)
}

// list returns the values followed by NULL, or nil if there are none.
func (a *arguments) list(values []string) **C.char {
	if len(values) == 0 {
		return nil
	}
	count := len(values) + 1
	first := (**C.char)(C.malloc(C.size_t(count) * C.size_t(unsafe.Sizeof((*C.char)(nil)))))
	a.memory = append(a.memory, unsafe.Pointer(first))
	// The garbage collector must not see the uninitialized memory as pointers.
	list := unsafe.Slice((*uintptr)(unsafe.Pointer(first)), count)[:0]
	for _, value := range values {
		list = append(list, uintptr(unsafe.Pointer(a.text(value))))
	}
	list[:count][count-1] = 0
	return first
}

func (a *arguments) free() {
	for _, pointer := range a.memory {
		C.free(pointer)
	}
}

// fromPairs is the inverse of arguments.pairs.
func fromPairs(list **C.char) map[string]string {
	var values map[string]string
	for list != nil && *list != nil {
		if values == nil {
			values = map[string]string{}
		}
		entries := unsafe.Slice(list, 3)
		values[C.GoString(entries[0])] = C.GoString(entries[1])
		list = &entries[2]
	}
	return values
}

// fromItems converts the list in a result.
func fromItems[Item, Value any](result *C.ginnel_result, convert func(*Item) Value) []Value {
	var values []Value
	for _, item := range unsafe.Slice(result.items, result.item_count) {
		values = append(values, convert((*Item)(item)))
	}
	return values
}

// nonEmpty makes unsafe.Pointer(&nonEmpty(data)[0]) valid. That must be written in the call itself:
// otherwise cgo inspects the whole object around the bytes, and panics if it has pointers.
func nonEmpty(data []byte) []byte {
	if len(data) == 0 {
		return []byte{0}
	}
	return data
}

func flag(value bool) C.int {
	if value {
		return 1
	}
	return 0
}

func milliseconds(duration time.Duration) C.int64_t {
	count := duration.Milliseconds()
	if duration%time.Millisecond > 0 {
		count++
	}
	return C.int64_t(count)
}

// timeout returns the time until the deadline, or -1, which the library takes for no limit.
func timeout(ctx context.Context) C.int64_t {
	deadline, ok := ctx.Deadline()
	if !ok {
		return -1
	}
	if left := time.Until(deadline); left > 0 {
		return milliseconds(left)
	}
	return 0
}

// A gate limits the goroutines that are in the library at once. Go starts another thread for each
// one that is delayed there, even by a mutex, whereas those at the gate need none.
type gate chan struct{}

func newGate() gate { return make(gate, 8) }

func (g gate) run(f func()) {
	g <- struct{}{}
	defer func() { <-g }()
	f()
}

// The gate of the functions that never wait for a node, such as those that cancel a call.
var briefly = newGate()

// A call's own timeout says why it failed, which a cancellation cannot. After the deadline, the
// call therefore gets this long to end by itself.
const deadlineGrace = 100 * time.Millisecond

// await waits for a future without occupying a thread, and frees it. If the call has succeeded,
// even after ctx has ended, it passes the result to take, which may be nil.
func await(ctx context.Context, future *C.ginnel_future, take func(*C.ginnel_result)) error {
	results := make(chan *C.ginnel_result, 1)
	done := newCallback(func(result unsafe.Pointer) { results <- (*C.ginnel_result)(result) })
	defer done.release()
	defer briefly.run(func() { C.ginnel_future_free(future) })
	briefly.run(func() { C.go_then(future, done.handle()) })

	var result *C.ginnel_result
	select {
	case result = <-results:
	case <-ctx.Done():
		if ctx.Err() == context.DeadlineExceeded {
			select {
			case result = <-results:
			case <-time.After(deadlineGrace):
			}
		}
		if result == nil {
			briefly.run(func() { C.ginnel_future_cancel(future) })
			result = <-results
		}
	}
	if result.error == nil {
		if take != nil {
			take(result)
		}
		return nil
	}
	if Code(result.error.code) == ErrCanceled && ctx.Err() != nil {
		return contextError(ctx)
	}
	return fromError(result.error)
}

// deliver sends value, unless ctx ends or the node closes first.
func deliver[T any](ctx context.Context, n *Node, to chan<- T, value T) bool {
	select {
	case to <- value:
		return true
	case <-ctx.Done():
	case <-n.closed:
	}
	return false
}

// receive discards a value, unless ctx ends or the node closes first.
func receive[T any](ctx context.Context, n *Node, from <-chan T) bool {
	select {
	case <-from:
		return true
	case <-ctx.Done():
	case <-n.closed:
	}
	return false
}

// check runs a function that reports its failure in a ginnel_error.
func check(call func(*C.ginnel_error)) error {
	failure := C.ginnel_error{size: C.sizeof_ginnel_error}
	call(&failure)
	if failure.code == C.GINNEL_OK {
		return nil
	}
	return fromError(&failure)
}
