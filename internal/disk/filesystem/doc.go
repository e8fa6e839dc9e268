// Package filesystem has the calls for a node's files that differ between operating systems: [Lock] keeps other processes out, [SyncDir] makes a
// rename durable, [Free] and [FreeAt] return the space that is left, [Extend] reserves some, and [IsNoSpace] recognizes a full disk.
package filesystem

import "errors"

// ErrLocked is the error of [Lock] if another process has the file.
var ErrLocked = errors.New("data directory is in use by another process")
