package archive

import (
	"cmp"
	"slices"
)

// maxGaps keeps an index within the size of a key's value. A further gap is reported to readers, but can't be accepted.
const maxGaps = 128

// Index is the root of one partition's archive. Its JSON is a stored format. Once a log has an index, that alone says
// where the log starts:
//
//	Start            the disks' start     Released          End
//	100 ──────────────── 700 ─────────────── 800 ────────── 900 ─────────── 950
//	   only in the archive   the disks may drop   waits for a point   waits for its upload
//
// An index that a [Catalog] returns is immutable.
type Index struct {
	Format int    `json:"format"`
	Topic  string `json:"topic"`
	// Owner is the cluster that has last connected the index with its log. A restore brings along that of another.
	Owner string `json:"owner"`
	// Generation rises whenever the index loses entries in any other way than by a rising Start.
	Generation uint64 `json:"generation,omitempty"`

	// Start is the log start offset. It never falls, and may lie inside a batch, or after End.
	Start uint64 `json:"start"`
	// End is where the next section begins.
	End     Position `json:"end"`
	Entries []Entry  `json:"entries,omitempty"`
	Gaps    []Gap    `json:"gaps,omitempty"`

	// Released is the offset up to which a finished restore point knows the entries.
	Released uint64 `json:"released,omitempty"`
	// UploadedBytes counts all sections that were added, and ReleasedBytes those of them that are released.
	UploadedBytes int64 `json:"uploaded_bytes,omitempty"`
	ReleasedBytes int64 `json:"released_bytes,omitempty"`

	// DeadBytes is the part of the first entry that lies before Start, and OldestMs the time from which the event at
	// Start ages. They only tell when the retention should look again, and are 0 until it has.
	DeadBytes int64 `json:"dead_bytes,omitempty"`
	OldestMs  int64 `json:"oldest_ms,omitempty"`

	// Sweeps counts the deletions of spare sections. Raising it proves that the index hasn't been cut back since their listing.
	Sweeps uint64 `json:"sweeps,omitempty"`

	// DeletedAt is the ticket of a restore point. Later ones lack the topic. It is 0 while the topic exists.
	DeletedAt uint64 `json:"deleted_at,omitempty"`
	// IsPurged means that the objects are being deleted. The log then counts as one without an index.
	IsPurged bool `json:"purged,omitempty"`

	// Revision is the revision of its metadata key. Err says why the key can't be decoded: such an index has nothing, and allows nothing.
	Revision uint64 `json:"-"`
	Err      error  `json:"-"`
}

// Gap is a range of events that the destination has lost. Its JSON is a stored format.
type Gap struct {
	From       uint64   `json:"from"`
	End        Position `json:"end"`
	IsAccepted bool     `json:"accepted,omitempty"`
}

func (x *Index) clone() *Index {
	copied := *x
	copied.Entries, copied.Gaps = slices.Clone(x.Entries), slices.Clone(x.Gaps)
	return &copied
}

// HasSections reports whether any event of the log is in the archive.
func (x *Index) HasSections() bool { return x != nil && len(x.Entries) > 0 }

// HasObjectsOf reports whether a cluster may have written any of the objects.
func (x *Index) HasObjectsOf(owner string) bool {
	return slices.ContainsFunc(x.Entries, func(e Entry) bool { return e.Object.Owner == owner })
}

// Bytes returns the room that the archived events would take on a disk.
func (x *Index) Bytes() int64 { return max(x.allBytes()-x.DeadBytes, 0) }

func (x *Index) allBytes() (n int64) {
	for i := range x.Entries {
		n += x.Entries[i].Bytes
	}
	return n
}

// UnreleasedBytes returns the part of Bytes that waits for a restore point.
func (x *Index) UnreleasedBytes() int64 { return min(x.UploadedBytes-x.ReleasedBytes, x.Bytes()) }

// RaiseStart deletes the events before an offset from the log. Their objects stay until no kept point needs them.
func (x *Index) RaiseStart(offset uint64) {
	if offset > x.Start {
		x.Start = offset
		x.DeadBytes, x.OldestMs = 0, 0
		x.forgetBeforeStart()
	}
}

func (x *Index) forgetBeforeStart() {
	x.Entries = slices.DeleteFunc(x.Entries, func(e Entry) bool { return e.End.Offset <= x.Start })
	x.Gaps = slices.DeleteFunc(x.Gaps, func(g Gap) bool { return g.End.Offset <= x.Start })
}

// Add continues the archive with a section of some bytes. top is that section, or a page that ends with it, and that
// takes the place of the entries which it lists.
func (x *Index) Add(top Entry, bytes int64) {
	x.Entries = slices.DeleteFunc(x.Entries, func(e Entry) bool { return e.End.Offset > top.From.Offset })
	x.Entries = append(x.Entries, top)
	x.End = top.End
	x.UploadedBytes += bytes
	x.forgetBeforeStart()
}

// Release lets the disks drop what an earlier state of the index had, once a finished restore point contains that.
func (x *Index) Release(earlier *Index) {
	if x.Generation == earlier.Generation && earlier.End.Offset > x.Released {
		x.Released = earlier.End.Offset
		x.ReleasedBytes = earlier.UploadedBytes
	}
}

// Removable returns the offset up to which disks that start at another may drop archived events.
func (x *Index) Removable(diskStart uint64) uint64 {
	if x.hasGapAfter(diskStart) {
		return 0
	}
	return min(x.Released, x.End.Offset)
}

func (x *Index) hasGapAfter(offset uint64) bool {
	return slices.ContainsFunc(x.Gaps, func(g Gap) bool { return g.End.Offset > offset })
}

// Disks describes the part of a log that its leader stores.
type Disks struct {
	Start Position
	// ArchivedBytes is at least the size of the batches that are both there and in the index.
	ArchivedBytes int64
}

// IsConnected reports whether a cluster can add sections to the index as it is.
func (x *Index) IsConnected(owner string, d Disks) bool {
	return x.Owner == owner && !x.End.Before(d.Start) && !x.hasGapAfter(d.Start.Offset)
}

// Connect makes the index end where the disks start, so that all they have is uploaded, perhaps again. That takes over
// the index of another cluster, and mends the gaps whose events the disks still have. It reports whether it has added a
// bridge, whose sections may be lost.
//
// Say that a restore brings back an index that ends at 500. If the restored log starts at 400, the index is cut back to
// there, so these disks never drop anything for the sake of another cluster's objects. If a surviving copy starts at
// 800, a bridge stands for the offsets 500 to 799, which the old cluster has archived after the restore point.
func (x *Index) Connect(owner string, d Disks, nowMs int64) (hasBridged bool) {
	isUnused := x.Owner == owner && x.Generation == 0 && x.UploadedBytes == 0 && len(x.Entries) == 0
	if isUnused { // the leader has removed events just before it saw the index
		x.RaiseStart(d.Start.Offset)
	}
	hasBridged = d.Start.Offset > max(x.End.Offset, x.Start)
	if hasBridged {
		x.Bridge(owner, d.Start, nowMs)
	} else {
		x.cutBack(d)
	}
	if x.Owner != owner || hasBridged || d.Start.Offset < x.End.Offset {
		x.Generation++
	}
	x.Owner = owner
	x.End = d.Start
	x.Released = d.Start.Offset
	x.ReleasedBytes = x.UploadedBytes
	return hasBridged
}

// Bridge continues the archive up to a position, with whatever sections the destination has.
func (x *Index) Bridge(owner string, end Position, nowMs int64) {
	span := Span{From: x.End, End: end, NewestMs: UnknownMs, ProducedMs: UnknownMs, SealedMs: nowMs}
	x.Add(entryOf(Object{Span: span, Owner: owner}), 0)
}

func (x *Index) cutBack(d Disks) {
	excess := d.ArchivedBytes
	for i := len(x.Entries) - 1; i >= 0 && x.Entries[i].End.Offset > d.Start.Offset; i-- {
		e := &x.Entries[i]
		if e.From.Offset >= d.Start.Offset {
			excess -= e.Bytes
			x.Entries = x.Entries[:i]
			continue
		}
		e.End = d.Start
		e.Bytes = max(e.Bytes-max(excess, 0), 0)
	}
	x.Gaps = slices.DeleteFunc(x.Gaps, func(g Gap) bool { return g.From >= d.Start.Offset })
	for i := range x.Gaps {
		if x.Gaps[i].End.Offset > d.Start.Offset {
			x.Gaps[i].End = d.Start
		}
	}
	x.forgetBeforeStart()
}

// GapAt returns the known gap with an offset, or nil. It prefers one that is accepted.
func (x *Index) GapAt(offset uint64) (found *Gap) {
	for i := range x.Gaps {
		g := &x.Gaps[i]
		if g.From <= offset && offset < g.End.Offset && (found == nil || g.IsAccepted) {
			found = g
		}
	}
	return found
}

// IsNews reports whether a gap has events of the log that aren't known to be lost.
func (x *Index) IsNews(g Gap) bool {
	for at := max(g.From, x.Start); at < g.End.Offset; {
		known := x.GapAt(at)
		if known == nil {
			return true
		}
		at = known.End.Offset
	}
	return false
}

// AddGap records a loss, and joins it with its neighbours that aren't accepted either.
func (x *Index) AddGap(g Gap) {
	if !x.IsNews(g) {
		return
	}
	x.Gaps = slices.DeleteFunc(x.Gaps, func(other Gap) bool {
		if other.IsAccepted || other.End.Offset < g.From || g.End.Offset < other.From {
			return false
		}
		g.From = min(g.From, other.From)
		if other.End.Offset > g.End.Offset {
			g.End = other.End
		}
		return true
	})
	if len(x.Gaps) < maxGaps {
		x.Gaps = append(x.Gaps, g)
		slices.SortStableFunc(x.Gaps, func(a, b Gap) int { return cmp.Compare(a.From, b.From) })
	}
}

// OpenGaps returns the gaps that no operator has accepted.
func (x *Index) OpenGaps() []Gap {
	return slices.DeleteFunc(slices.Clone(x.Gaps), func(g Gap) bool { return g.IsAccepted })
}

// AcceptGaps gives up the events of all known gaps.
func (x *Index) AcceptGaps() {
	for i := range x.Gaps {
		x.Gaps[i].IsAccepted = true
	}
}
