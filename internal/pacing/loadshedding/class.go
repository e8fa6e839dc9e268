package loadshedding

import (
	"math/bits"
	"time"
)

// Classes is the number of values that a [Class] can have.
const Classes = 88

// A Class stands for callers with similar timeouts. A longer timeout has a higher class, and two timeouts are in
// different classes if one is longer by a quarter.
type Class uint8

// ClassOf returns the class of a timeout. A timeout of 0 never ends.
func ClassOf(timeout time.Duration) Class {
	if timeout <= 0 {
		return Classes - 1
	}
	units := uint64(max(timeout>>18, 4))
	doublings := bits.Len64(units) - 3
	return Class(min(4*doublings+int(units>>doublings&3), Classes-1)) //nolint:gosec // it is below Classes
}
