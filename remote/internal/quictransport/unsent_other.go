//go:build !linux && !darwin

package quictransport

// limitUnsent does nothing, because this system lacks TCP_NOTSENT_LOWAT. Only unackedBytesMax bounds what waits in its kernel.
func limitUnsent(uintptr) {}
