package ginnel

// #include <stdint.h>
import "C"

import (
	"runtime/cgo"
	"unsafe"
)

// A callback is a function that the library may call until release. The results of all calls pass
// through the same thread, so it must not block.
type callback cgo.Handle

func newCallback(f func(argument unsafe.Pointer)) callback { return callback(cgo.NewHandle(f)) }

func (c callback) handle() C.uintptr_t { return C.uintptr_t(c) }

func (c callback) release() {
	if c != 0 {
		cgo.Handle(c).Delete()
	}
}

//export ginnelGoCall
func ginnelGoCall(handle C.uintptr_t, argument unsafe.Pointer) {
	cgo.Handle(handle).Value().(func(unsafe.Pointer))(argument)
}
