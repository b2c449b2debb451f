package ginnel

// #include "bridge.h"
import "C"

import (
	"context"
	"errors"
	"time"
	"unsafe"
)

// Request sends a request and waits for the reply, whose From is the node that was reached. A
// handler gets the request at most once, and its context ends with ctx.
//
// After ErrNotServed, ErrRefused or ErrDenied, no handler has acted on it. After ErrTimeout,
// ErrCanceled or ErrUnreachable, one may have. ErrReplyFailed is the handler's error.
func (n *Node) Request(ctx context.Context, peer, channel string, data []byte, options *SendOptions) (reply Message, err error) {
	take := func(result *C.ginnel_result) { reply = fromMessage(result.reply) }
	err = n.send(ctx, peer, channel, options, func(o *outgoing) error {
		converted := C.ginnel_request_options{size: C.sizeof_ginnel_request_options, headers: o.headers}
		return n.call(ctx, take, func(node *C.ginnel_node) *C.ginnel_future {
			return C.ginnel_send_request(node, o.peer, o.channel, unsafe.Pointer(&nonEmpty(data)[0]), C.size_t(len(data)), timeout(ctx), &converted)
		})
	})
	return reply, err
}

// Reply is a handler's answer to a request.
type Reply struct {
	Data    []byte
	Headers map[string]string
}

// Failure is a handler's error whose contents reach the requester, as the ApplicationCode and Text
// of an Error with ErrReplyFailed. It does not count against this node's health.
type Failure struct {
	Code uint32
	Text string
}

func (f *Failure) Error() string { return f.Text }

// RequestHandler answers a request. Its context ends when the requester stops waiting.
//
// The requester gets a *Failure, or ErrDenied, ErrNotServed or ErrRefused, which say that the request
// had no effect. Any other error becomes ErrReplyFailed, without its text.
type RequestHandler func(ctx context.Context, request Message) (Reply, error)

// OnRequest calls handler, in a goroutine for each, with the requests on a channel or a prefix such
// as "api.*". Once requests miss their deadlines, their number is limited and the excess is refused.
func (n *Node) OnRequest(channel string, handler RequestHandler) (*Subscription, error) {
	var a arguments
	defer a.free()
	name := a.text(channel)
	if a.err != nil {
		return nil, a.err
	}
	open := func(node *C.ginnel_node, ready callback, failure *C.ginnel_error) *C.ginnel_inbox {
		return C.go_open_requests(node, name, ready.handle(), failure)
	}
	return n.serveInbox(open, func(inbox *C.ginnel_inbox, _ *Subscription) bool {
		request := C.ginnel_inbox_take_request(inbox)
		if request != nil {
			go n.answer(request, handler)
		}
		return request != nil
	})
}

func (n *Node) answer(request *C.ginnel_request, handler RequestHandler) {
	remaining := time.Duration(C.ginnel_request_remaining_ms(request)) * time.Millisecond
	ctx, cancel := context.WithTimeout(context.Background(), remaining)
	defer cancel()
	onCancel := newCallback(func(unsafe.Pointer) { cancel() })
	defer onCancel.release()
	// Fails the request with ErrReplyFailed if nothing below has answered it.
	defer briefly.run(func() { C.ginnel_request_free(request) })
	briefly.run(func() { C.go_on_cancel(request, onCancel.handle()) })

	reply, err := handler(ctx, fromMessage(C.ginnel_request_message(request)))
	var a arguments
	defer a.free()
	var failure *Failure
	var nested *Error
	var code Code
	switch {
	case err == nil:
		options := C.ginnel_reply_options{size: C.sizeof_ginnel_reply_options, headers: a.pairs(reply.Headers)}
		if a.err != nil {
			return
		}
		// The remaining time is an estimate, so a reply is attempted even after it.
		attempt := func() error {
			return check(func(failure *C.ginnel_error) {
				C.ginnel_reply(request, unsafe.Pointer(&nonEmpty(reply.Data)[0]), C.size_t(len(reply.Data)), &options, failure)
			})
		}
		if errors.Is(attempt(), ErrWouldBlock) {
			n.whenWritable(ctx, attempt)
		}
	case errors.As(err, &failure):
		C.ginnel_fail(request, C.uint32_t(failure.Code), a.text(failure.Text), nil)
	case errors.As(err, &nested):
		// A call made by the handler was refused, perhaps after it had done other work. Passing that
		// code on would make the requester repeat the work elsewhere.
	case errors.As(err, &code):
		C.ginnel_reject(request, C.int(code), nil)
	}
}

func fromMessage(message *C.ginnel_message) Message {
	return Message{
		From:          C.GoString(message.from),
		FromName:      C.GoString(message.from_name),
		Channel:       C.GoString(message.channel),
		Data:          C.GoBytes(message.data, C.int(message.data_size)),
		Headers:       fromPairs(message.headers),
		DeliveryCount: 1,
	}
}
