package checkpoint

import "io"

// Snapshot returns the data of the pinned checkpoint's snapshot.
func (p *Pinned) Snapshot() io.WriterTo { return p.pin }
