package points

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/backups/packing"
	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
)

// Stored format: a manifest is the magic, whose last two bytes are the version, and JSON in a frame of
// Zstandard, which has a checksum. An extent is packed by itself (package packing). It has a part of the
// data of a snapshot, or whole entries, each a raftpb.Entry after its length as a varint.
//
// Only a manifest with the logs of topics has the second version. An older release would take their objects for unused
// ones, and delete them.
// The third version differs only in that its logs may contain batches which release 0.10 would restore, but couldn't read.
// The fourth does the same for release 0.11 and large batches, and the fifth for release 0.12 and batches of more than
// 65,536 records. The second to the fourth are only read.
// The sixth has logs whose older events are in an archive, which release 0.13 would take for deleted.
const (
	manifestMagic         = "RVPOIN01"
	manifestMagicWithLogs = "RVPOIN02"
	manifestMagic3        = "RVPOIN03"
	manifestMagic4        = "RVPOIN04"
	manifestMagic5        = "RVPOIN05"
	manifestMagic6        = "RVPOIN06"
)

var manifestMagics = []string{
	manifestMagic, manifestMagicWithLogs, manifestMagic3, manifestMagic4, manifestMagic5, manifestMagic6,
}

// The errors of points that can't be read.
var (
	ErrMissing     = errors.New("an object of the backup is missing")
	ErrDamaged     = errors.New("an object of the backup is damaged")
	ErrNewerFormat = errors.New("the backup has a newer format")
)

// Manifest describes a point. It has no users' data and is not encrypted, so that nodes can read it.
type Manifest struct {
	// Name is that of its object, so that a copy under another name is refused.
	Name        string `json:"name"`
	ClusterID   string `json:"cluster_id"`
	ClusterName string `json:"cluster_name"`
	NodeID      uint64 `json:"node_id"`
	// Voters is the number of voters of the metadata.
	Voters int `json:"voters"`
	// Recipients are the public keys for which all extents are encrypted.
	Recipients []string `json:"recipients,omitempty"`
	// SilentNodes did not say which groups they store.
	SilentNodes []uint64 `json:"silent_nodes,omitempty"`
	// Chains begins with the metadata. A partition comes after its parent.
	Chains []*Chain `json:"chains"`
	// Logs has the partitions of the topics, sorted by topic and partition.
	Logs []*Log `json:"logs,omitempty"`
	// HasNewBatches is stored from the third version on, HasLargeBatches from the fourth, and HasManyRecords from the
	// fifth. Writing sets all three.
	HasNewBatches   bool `json:"new_batches,omitempty"`
	HasLargeBatches bool `json:"large_batches,omitempty"`
	HasManyRecords  bool `json:"many_records,omitempty"`
}

// Chain is a snapshot of a group, and every entry after it up to the point.
type Chain struct {
	Group    string   `json:"group"`
	Snapshot Snapshot `json:"snapshot"`
	Log      []Extent `json:"log,omitempty"`
	// End is the last entry, or the snapshot if there is none.
	End Position `json:"end"`
	// Digest is that of the state at the end, 0 if it is unknown.
	Digest uint64 `json:"digest,omitempty,string"`
	// Patched is the size of all states that the log has as patches, and that a restore has to compute.
	Patched int64 `json:"patched,omitempty"`
}

// Snapshot is the beginning of a chain.
type Snapshot struct {
	Index    uint64   `json:"index"`
	Term     uint64   `json:"term"`
	Checksum uint64   `json:"checksum,string"` // CRC-64/ECMA of the data
	Extents  []Extent `json:"extents,omitempty"`
}

// Position names a log entry.
type Position struct {
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	Sum   uint64 `json:"sum,omitempty,string"` // XXH64 of its data; 0 for a snapshot
}

// Extent is a range of an object.
type Extent struct {
	Object string `json:"object"`
	Offset int64  `json:"offset"`
	Length int64  `json:"length"`
	Sum    uint64 `json:"sum,string"` // XXH64 of that range
	Plain  int64  `json:"plain"`      // its bytes once it is unpacked
	// Only says what all extents of the object have in common. It is empty if they may be of any groups, as they also
	// are for a version that drops this field.
	Only sharing `json:"only,omitempty"`
}

type sharing string

// These are stored.
const (
	onlyKind  sharing = "kind"
	onlyGroup sharing = "group"
	onlyTopic sharing = "topic"
)

func (e Extent) end() int64 { return e.Offset + e.Length }

func plainBytes(extents []Extent) (n int64) {
	for _, e := range extents {
		n += e.Plain
	}
	return n
}

// Ref returns the reference of the chain's snapshot, without members.
func (c *Chain) Ref() *logbase.SnapshotRef {
	s := c.Snapshot
	return &logbase.SnapshotRef{Group: c.Group, Index: s.Index, Term: s.Term, Size: uint64(plainBytes(s.Extents)), Checksum: s.Checksum}
}

// Bytes returns the size of the snapshot and the entries.
func (c *Chain) Bytes() int64 { return plainBytes(c.Snapshot.Extents) + plainBytes(c.Log) }

// A chain begins again when its entries are larger than its snapshot, so snapshots cost no more than the
// logs do. Each point adds a small extent, and nodes can't merge those, because they can't decrypt them. So
// their number has limits too, for the size of manifests and the requests of a restore.
const (
	logSlack        = 16 << 10
	maxChainExtents = 1024
	maxPointExtents = 1 << 17
	minChainExtents = 32 // that a chain may have however many others there are
)

// smallExtents leaves out the full extents of the log, which are worth their requests.
func (c *Chain) smallExtents() int { return len(c.Log) - int(plainBytes(c.Log)/ExtentBytes) }

// Outgrown reports whether a new snapshot is better than so many further bytes of entries.
func (c *Chain) Outgrown(further int64) bool {
	return plainBytes(c.Log)+further > plainBytes(c.Snapshot.Extents)+logSlack || c.smallExtents() >= maxChainExtents
}

// SlowToReplay reports whether the chain's patches, though small, would make a restore take much longer than its snapshot does.
func (c *Chain) SlowToReplay() bool {
	const factor, slack = 4, 64 << 20
	return c.Patched > factor*plainBytes(c.Snapshot.Extents)+slack
}

// DropLongChains removes the chains with more than their share of extents, if the point has too many.
func (m *Manifest) DropLongChains() {
	total := 0
	for _, c := range m.Chains {
		total += c.smallExtents()
	}
	if total > maxPointExtents {
		share := max(maxPointExtents/len(m.Chains), minChainExtents)
		m.Chains = slices.DeleteFunc(m.Chains, func(c *Chain) bool { return c.smallExtents() > share })
	}
}

// extents calls visit with all extents of the point.
func (m *Manifest) extents(visit func(Extent)) {
	m.chainExtents(visit)
	m.logExtents(visit)
}

func (m *Manifest) logExtents(visit func(Extent)) {
	for _, l := range withNext(m.Logs) {
		for _, e := range l.Extents {
			visit(e.Extent)
		}
	}
}

// chainExtents leaves out the logs of topics.
func (m *Manifest) chainExtents(visit func(Extent)) {
	for _, c := range m.Chains {
		for _, e := range c.Snapshot.Extents {
			visit(e)
		}
		for _, e := range c.Log {
			visit(e)
		}
	}
}

func (m *Manifest) encode() ([]byte, error) {
	newest := *m
	newest.HasNewBatches = len(m.Logs) > 0
	newest.HasLargeBatches = len(m.Logs) > 0
	newest.HasManyRecords = len(m.Logs) > 0
	text, err := json.Marshal(&newest)
	if err != nil {
		return nil, err
	}
	return packing.Recipients(nil).Pack([]byte(newest.magic()), text)
}

func (m *Manifest) magic() string {
	if slices.ContainsFunc(m.Logs, func(l *Log) bool { return l.Archive != nil }) {
		return manifestMagic6
	}
	if len(m.Logs) > 0 && m.HasManyRecords {
		return manifestMagic5
	}
	if len(m.Logs) > 0 && m.HasLargeBatches {
		return manifestMagic4
	}
	if len(m.Logs) > 0 && m.HasNewBatches {
		return manifestMagic3
	}
	if len(m.Logs) > 0 {
		return manifestMagicWithLogs
	}
	return manifestMagic
}

// decodeManifest returns errors that wrap ErrDamaged or ErrNewerFormat.
func decodeManifest(data []byte) (*Manifest, error) {
	const version = len(manifestMagic) - 2
	switch {
	case len(data) < len(manifestMagic) || string(data[:version]) != manifestMagic[:version]:
		return nil, fmt.Errorf("%w: it does not start like a manifest", ErrDamaged)
	case !slices.Contains(manifestMagics, string(data[:len(manifestMagic)])):
		return nil, fmt.Errorf("%w, %q, and this version reads up to %q: use the version that wrote it", ErrNewerFormat, data[version:len(manifestMagic)], manifestMagic6[version:])
	}
	m := &Manifest{}
	text, err := packing.Keys(nil).Unpack(data[len(manifestMagic):])
	if err == nil {
		err = json.Unmarshal(text, m)
	}
	if err == nil {
		err = m.check()
	}
	if err == nil && !bytes.HasPrefix(data, []byte(m.magic())) {
		err = errors.New("its version doesn't fit its content")
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return m, nil
}

func (m *Manifest) check() (err error) {
	seen := map[string]bool{}
	for i, c := range m.Chains {
		if c == nil || !logbase.ValidGroup(c.Group) || seen[c.Group] || (i == 0) != (c.Group == actors.GroupMeta) {
			return fmt.Errorf("chain %d has no group, or the wrong one", i)
		}
		seen[c.Group] = true
		if s := c.Snapshot; s.Index == 0 || s.Term == 0 || c.End.Index < s.Index || c.End.Term < s.Term {
			return fmt.Errorf("group %s goes from index %d in term %d to index %d in term %d", c.Group, s.Index, s.Term, c.End.Index, c.End.Term)
		}
	}
	if len(m.Chains) == 0 {
		return errors.New("it has no group")
	}
	if err := checkLogs(m.Logs); err != nil {
		return err
	}
	m.extents(func(e Extent) {
		if _, ok := ticketOf(e.Object); !ok || min(e.Offset, e.Length-1, e.Plain-1) < 0 || max(e.Offset, e.Length, e.Plain) > packing.MaxPlain {
			err = fmt.Errorf("an extent has %d bytes at offset %d of object %.100q", e.Length, e.Offset, e.Object)
		}
	})
	return err
}
