package ginnel

// #include "bridge.h"
import "C"

import (
	"context"
	"errors"
	"unsafe"
)

// KV is the network's linearizable and durable key-value store. A key is 1 to 512 bytes of UTF-8
// without control characters, and a value has up to 128 KiB.
//
// A call retries until its context ends, and never applies a write twice. It then fails with
// ErrUnavailable, ErrTimeout or ErrCanceled. A write that may have an effect nevertheless, even at a
// later time, always fails with ErrOutcomeUnknown instead.
type KV struct{ node *Node }

// KV returns the store, which needs no closing.
func (n *Node) KV() KV { return KV{n} }

// Entry is a key and its value.
type Entry struct {
	Key      string
	Value    []byte
	Revision uint64 // of the key's latest write
	Deleted  bool   // only in a watch
}

// ListOptions configures List.
type ListOptions struct {
	After string // return only the keys that sort after this one
	Limit uint   // the most entries to return; default: all
}

// WriteOptions configures Put and Delete.
type WriteOptions struct {
	// Unless it is nil, the write fails with ErrConflict if the key has another revision. An absent
	// key has revision 0, as in the Entry that Get returns for it.
	ExpectedRevision *uint64
	// From Lock.Fence. The write fails with ErrFenced if a newer token has written or deleted the key.
	Fence uint64
	// From NewRequestID. Repeating a write with the same id returns the first result.
	RequestID string
}

// callWith starts a future that takes one string.
func (kv KV) callWith(ctx context.Context, a *arguments, text string, take func(*C.ginnel_result), start func(*C.ginnel_node, *C.char) *C.ginnel_future) error {
	defer a.free()
	converted := a.text(text)
	if a.err != nil {
		return a.err
	}
	return kv.node.call(ctx, take, func(node *C.ginnel_node) *C.ginnel_future { return start(node, converted) })
}

func readOptions(ctx context.Context) *C.ginnel_kv_read_options {
	return &C.ginnel_kv_read_options{size: C.sizeof_ginnel_kv_read_options, timeout_ms: timeout(ctx)}
}

// Get returns the key's entry, or fails with ErrUnknownKey.
func (kv KV) Get(ctx context.Context, key string) (entry Entry, err error) {
	take := func(result *C.ginnel_result) { entry = fromItems(result, fromEntry)[0] }
	err = kv.callWith(ctx, &arguments{}, key, take, func(node *C.ginnel_node, key *C.char) *C.ginnel_future {
		return C.ginnel_kv_get(node, key, readOptions(ctx))
	})
	return entry, err
}

// List returns the entries whose keys start with prefix, sorted by key, as they were at revision.
func (kv KV) List(ctx context.Context, prefix string, options *ListOptions) (entries []Entry, revision uint64, err error) {
	chosen := orDefault(options)
	var a arguments
	converted := C.ginnel_kv_list_options{
		size:       C.sizeof_ginnel_kv_list_options,
		after:      a.text(chosen.After),
		limit:      C.size_t(chosen.Limit),
		timeout_ms: timeout(ctx),
	}
	take := func(result *C.ginnel_result) {
		entries, revision = fromItems(result, fromEntry), uint64(result.revision)
	}
	err = kv.callWith(ctx, &a, prefix, take, func(node *C.ginnel_node, prefix *C.char) *C.ginnel_future {
		return C.ginnel_kv_list(node, prefix, &converted)
	})
	return entries, revision, err
}

// Put sets a key, and returns the write's revision once it is on disk.
func (kv KV) Put(ctx context.Context, key string, value []byte, options *WriteOptions) (revision uint64, err error) {
	return kv.write(ctx, key, orDefault(options), func(node *C.ginnel_node, key *C.char, converted *C.ginnel_kv_write_options) *C.ginnel_future {
		return C.ginnel_kv_put(node, key, unsafe.Pointer(&nonEmpty(value)[0]), C.size_t(len(value)), converted)
	})
}

// Delete is like Put, but deletes the key. It fails with ErrUnknownKey if there is none.
func (kv KV) Delete(ctx context.Context, key string, options *WriteOptions) (revision uint64, err error) {
	return kv.write(ctx, key, orDefault(options), func(node *C.ginnel_node, key *C.char, converted *C.ginnel_kv_write_options) *C.ginnel_future {
		return C.ginnel_kv_delete(node, key, converted)
	})
}

func (kv KV) write(ctx context.Context, key string, options WriteOptions, start func(*C.ginnel_node, *C.char, *C.ginnel_kv_write_options) *C.ginnel_future) (revision uint64, err error) {
	var a arguments
	converted := C.ginnel_kv_write_options{
		size:              C.sizeof_ginnel_kv_write_options,
		conditional:       flag(options.ExpectedRevision != nil),
		expected_revision: C.uint64_t(orDefault(options.ExpectedRevision)),
		fence:             C.uint64_t(options.Fence),
		request_id:        a.text(options.RequestID),
		timeout_ms:        timeout(ctx),
	}
	take := func(result *C.ginnel_result) { revision = uint64(result.revision) }
	err = kv.callWith(ctx, &a, key, take, func(node *C.ginnel_node, key *C.char) *C.ginnel_future {
		return start(node, key, &converted)
	})
	return revision, err
}

// NewRequestID returns an id with which a write can be repeated after ErrOutcomeUnknown.
func (kv KV) NewRequestID(ctx context.Context) (id string, err error) {
	take := func(result *C.ginnel_result) { id = C.GoString(result.text) }
	err = kv.node.call(ctx, take, func(node *C.ginnel_node) *C.ginnel_future {
		return C.ginnel_kv_new_request_id(node, readOptions(ctx))
	})
	return id, err
}

// Changes is one step of a watch. It has either Err or the other fields.
type Changes struct {
	Entries  []Entry // in the order of their revisions; may be empty
	Revision uint64  // the watch now reflects exactly the writes up to this one
	Err      error
}

// Watch first yields the entries whose keys start with prefix, and then their changes. A reader that
// has missed changes gets the difference to the current state instead, including deletions.
//
// The watch continues after ErrUnavailable, ErrDenied and ErrNotRunning. The channel is closed after
// any other error, and when ctx ends or the node closes.
func (kv KV) Watch(ctx context.Context, prefix string) <-chan Changes {
	out := make(chan Changes)
	go func() {
		defer close(out)
		yield := func(changes Changes) bool { return deliver(ctx, kv.node, out, changes) }
		if err := kv.follow(ctx, prefix, yield); contextError(ctx) == nil && !errors.Is(err, ErrClosed) {
			yield(Changes{Err: err})
		}
	}()
	return out
}

// follow returns the error that has ended the watch.
func (kv KV) follow(ctx context.Context, prefix string, yield func(Changes) bool) error {
	var a arguments
	defer a.free()
	converted := a.text(prefix)
	if a.err != nil {
		return a.err
	}
	var cursor *C.ginnel_kv_cursor
	if err := kv.node.check(func(node *C.ginnel_node, failure *C.ginnel_error) {
		cursor = C.ginnel_kv_cursor_open(node, converted, failure)
	}); err != nil {
		return err
	}
	defer briefly.run(func() { C.ginnel_kv_cursor_free(cursor) })
	for {
		var next Changes
		take := func(result *C.ginnel_result) {
			next.Entries, next.Revision = fromItems(result, fromEntry), uint64(result.revision)
		}
		next.Err = kv.node.call(ctx, take, func(*C.ginnel_node) *C.ginnel_future { return C.ginnel_kv_cursor_next(cursor) })
		if next.Err != nil && !errors.Is(next.Err, ErrUnavailable) && !errors.Is(next.Err, ErrDenied) && !errors.Is(next.Err, ErrNotRunning) {
			return next.Err
		}
		if !yield(next) {
			return closedError()
		}
	}
}

func fromEntry(entry *C.ginnel_kv_entry) Entry {
	return Entry{C.GoString(entry.key), C.GoBytes(entry.data, C.int(entry.data_size)), uint64(entry.revision), entry.deleted != 0}
}
