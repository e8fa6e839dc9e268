//go:build long

package await_test

func init() { tagged = true }
