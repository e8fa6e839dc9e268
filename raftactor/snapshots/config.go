package snapshots

import "time"

// Config limits the snapshot actor. Fields that are zero take their defaults.
type Config struct {
	// ChunkBytes is the amount of data in one message, 4 to 256 KiB. The default is 128 KiB.
	ChunkBytes int
	// WindowChunks is how many chunks a sender sends ahead of the receiver's acknowledgement, at most 4 MiB in total. The default is 32.
	// A sender uses more than 1 MiB only on a fast link, and transfers to the same node share the 4 MiB.
	WindowChunks int
	// MaxSaves, MaxSends and MaxReceives limit what runs at the same time; the defaults are 2, 4 and 4. Further saves and sends wait, up to
	// MaxWaiting of each (default 1,024), and then fail with ErrBusy. A further receive is refused, and its sender offers the snapshot again.
	MaxSaves, MaxSends, MaxReceives, MaxWaiting int
	// MaxBytes is the size of the largest snapshot that is accepted from a peer. The default is 64 GiB.
	MaxBytes uint64
	// RetryAfter is how long a sender waits for progress before it offers the snapshot again. The default is 3 s.
	RetryAfter time.Duration
	// StallTimeout is how long a sender waits for progress before the transfer fails; a receiver waits twice as long. The default is 30 s.
	StallTimeout time.Duration
}

// Fixed limits. A receiver enforces maxUnstored and maxChunk whatever its own configuration is.
const (
	baseWindow  = 1 << 20 // what every receiver takes
	maxWindow   = 4 << 20
	maxUnstored = 2 * maxWindow
	maxChunk    = 256 << 10
	minChunk    = 4 << 10
	maxReceived = 3 // snapshots per group that were received from peers and not installed yet
	keepBefore  = 2 // intact snapshots that are kept besides the one that the log begins after
	maxRefusals = 5 // by a busy receiver, after which a Send fails if others wait for its place
	maxAttempts = 3 // of one Send, if the receiver reports a wrong checksum or an I/O error
)

func (c Config) withDefaults() Config {
	set := func(field *int, value int) {
		if *field == 0 {
			*field = value
		}
	}
	set(&c.ChunkBytes, 128<<10)
	set(&c.WindowChunks, 32)
	set(&c.MaxSaves, 2)
	set(&c.MaxSends, 4)
	set(&c.MaxReceives, 4)
	set(&c.MaxWaiting, 1024)
	c.ChunkBytes = min(max(c.ChunkBytes, minChunk), maxChunk)
	c.WindowChunks = max(1, min(c.WindowChunks, maxWindow/c.ChunkBytes))
	if c.MaxBytes == 0 {
		c.MaxBytes = 64 << 30
	}
	if c.RetryAfter == 0 {
		c.RetryAfter = 3 * time.Second
	}
	if c.StallTimeout == 0 {
		c.StallTimeout = 30 * time.Second
	}
	return c
}
