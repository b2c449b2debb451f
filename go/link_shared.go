//go:build !ginnel_static

package ginnel

// #cgo pkg-config: ginnel
import "C"
