//go:build ginnel_static

package ginnel

// #cgo pkg-config: ginnel-static
import "C"
