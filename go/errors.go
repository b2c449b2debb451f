package ginnel

// #include "bridge.h"
import "C"

import (
	"context"
	"net"
)

// Code identifies a kind of failure. Test for one with errors.Is.
type Code int

// The codes of docs/reference/errors.md, where ErrNotServed is E_NOT_SERVED, and so on.
const (
	ErrUsage             Code = C.GINNEL_E_USAGE
	ErrFile              Code = C.GINNEL_E_FILE
	ErrNotRunning        Code = C.GINNEL_E_NOT_RUNNING
	ErrPermission        Code = C.GINNEL_E_PERMISSION
	ErrTokenMalformed    Code = C.GINNEL_E_TOKEN_MALFORMED
	ErrTokenInvalid      Code = C.GINNEL_E_TOKEN_INVALID
	ErrTokenUsed         Code = C.GINNEL_E_TOKEN_USED
	ErrTokenExpired      Code = C.GINNEL_E_TOKEN_EXPIRED
	ErrTokenRevoked      Code = C.GINNEL_E_TOKEN_REVOKED
	ErrKeyUnreadable     Code = C.GINNEL_E_KEY_UNREADABLE
	ErrKeyFileMode       Code = C.GINNEL_E_KEY_FILE_MODE
	ErrSharedSecret      Code = C.GINNEL_E_SHARED_SECRET
	ErrSecretWeak        Code = C.GINNEL_E_SECRET_WEAK
	ErrUnknownPeer       Code = C.GINNEL_E_UNKNOWN_PEER
	ErrHubUnreachable    Code = C.GINNEL_E_HUB_UNREACHABLE
	ErrUnreachable       Code = C.GINNEL_E_UNREACHABLE
	ErrNoSubscriber      Code = C.GINNEL_E_NO_SUBSCRIBER
	ErrTimeout           Code = C.GINNEL_E_TIMEOUT
	ErrConfigSyntax      Code = C.GINNEL_E_CONFIG_SYNTAX
	ErrConfigKey         Code = C.GINNEL_E_CONFIG_KEY
	ErrConfigValue       Code = C.GINNEL_E_CONFIG_VALUE
	ErrNoQuorum          Code = C.GINNEL_E_NO_QUORUM
	ErrNotMaster         Code = C.GINNEL_E_NOT_MASTER
	ErrPortBusy          Code = C.GINNEL_E_PORT_BUSY
	ErrAddressInUse      Code = C.GINNEL_E_ADDRESS_IN_USE
	ErrNameClash         Code = C.GINNEL_E_NAME_CLASH
	ErrNotAHub           Code = C.GINNEL_E_NOT_A_HUB
	ErrAlreadyRunning    Code = C.GINNEL_E_ALREADY_RUNNING
	ErrNameTaken         Code = C.GINNEL_E_NAME_TAKEN
	ErrWrongApp          Code = C.GINNEL_E_WRONG_APP
	ErrReplyFailed       Code = C.GINNEL_E_REPLY_FAILED
	ErrDenied            Code = C.GINNEL_E_DENIED
	ErrExists            Code = C.GINNEL_E_EXISTS
	ErrWrongNetwork      Code = C.GINNEL_E_WRONG_NETWORK
	ErrNotServed         Code = C.GINNEL_E_NOT_SERVED
	ErrRefused           Code = C.GINNEL_E_REFUSED
	ErrWouldBlock        Code = C.GINNEL_E_WOULD_BLOCK
	ErrTooLarge          Code = C.GINNEL_E_TOO_LARGE
	ErrClosed            Code = C.GINNEL_E_CLOSED
	ErrCanceled          Code = C.GINNEL_E_CANCELLED
	ErrNotJoined         Code = C.GINNEL_E_NOT_JOINED
	ErrNoTUN             Code = C.GINNEL_E_NO_TUN
	ErrUnknownKey        Code = C.GINNEL_E_UNKNOWN_KEY
	ErrConflict          Code = C.GINNEL_E_CONFLICT
	ErrInternal          Code = C.GINNEL_E_INTERNAL
	ErrHubName           Code = C.GINNEL_E_HUB_NAME
	ErrClock             Code = C.GINNEL_E_CLOCK
	ErrHandshake         Code = C.GINNEL_E_HANDSHAKE
	ErrCertificate       Code = C.GINNEL_E_CERTIFICATE
	ErrRevoked           Code = C.GINNEL_E_REVOKED
	ErrDuplicateIdentity Code = C.GINNEL_E_DUPLICATE_IDENTITY
	ErrVersion           Code = C.GINNEL_E_VERSION
	ErrLimit             Code = C.GINNEL_E_LIMIT
	ErrUnavailable       Code = C.GINNEL_E_UNAVAILABLE
	ErrOutcomeUnknown    Code = C.GINNEL_E_OUTCOME_UNKNOWN
	ErrFenced            Code = C.GINNEL_E_FENCED
)

// Error returns the name of the code, such as "E_NOT_SERVED".
func (c Code) Error() string { return C.GoString(C.ginnel_code_name(C.int(c))) }

// Error is the type of this package's errors. Besides its Code, errors.Is matches
// context.DeadlineExceeded for ErrTimeout, context.Canceled for ErrCanceled, and net.ErrClosed for
// ErrClosed.
type Error struct {
	Code            Code
	Text            string   // what failed, and why
	Hint            string   // the suggested fix, in words; may be empty
	Remedy          string   // its stable name if a program can act on it, such as "diagnose_peer"
	RemedyArguments []string // such as the peer's name
	ApplicationCode uint32   // with ErrReplyFailed, the Code of the responder's Failure, or else 0
}

func (e *Error) Error() string { return "ginnel: " + e.Text + " [" + e.Code.Error() + "]" }

// Unwrap returns the Code.
func (e *Error) Unwrap() error { return e.Code }

// Is supports errors.Is.
func (e *Error) Is(target error) bool {
	return e.Code == ErrTimeout && target == context.DeadlineExceeded ||
		e.Code == ErrCanceled && target == context.Canceled ||
		e.Code == ErrClosed && target == net.ErrClosed
}

// Timeout reports whether the Code is ErrTimeout, as for a net.Error.
func (e *Error) Timeout() bool { return e.Code == ErrTimeout }

func fromError(from *C.ginnel_error) error {
	failure := &Error{
		Code:            Code(from.code),
		Text:            C.GoString(&from.text[0]),
		Hint:            C.GoString(&from.hint[0]),
		Remedy:          C.GoString(&from.remedy[0]),
		ApplicationCode: uint32(from.application_code),
	}
	for i := 0; i < int(from.remedy_argument_count) && i < len(from.remedy_arguments); i++ {
		failure.RemedyArguments = append(failure.RemedyArguments, C.GoString(&from.remedy_arguments[i][0]))
	}
	return failure
}

func contextError(ctx context.Context) error {
	switch ctx.Err() {
	case nil:
		return nil
	case context.DeadlineExceeded:
		return &Error{Code: ErrTimeout, Text: "the context's deadline has passed"}
	default:
		return &Error{Code: ErrCanceled, Text: "the context was canceled"}
	}
}

func closedError() error { return &Error{Code: ErrClosed, Text: "the node is closed"} }
