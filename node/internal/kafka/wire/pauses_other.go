//go:build !linux

package wire

import "time"

// timeSuspended is known only on Linux.
func timeSuspended() (_ time.Duration, isKnown bool) { return 0, false }
