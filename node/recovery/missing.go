package recovery

import (
	"fmt"
	"io"
	"iter"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Gaps says what a backup or a new cluster lacks. The zero value means nothing.
type Gaps struct {
	// Missing names the groups that it should have and has not: the partitions of kinds in its
	// metadata, and the groups of apps that a partial backup left out.
	Missing []string `json:"missing,omitempty"`
	// SilentNodes did not answer when the backup was taken. If an app runs Raft groups of its own
	// on these nodes only, they are missing, too. Kinds are not affected.
	SilentNodes []uint64 `json:"silent_nodes,omitempty"`
	// Unchecked says why the metadata can't be read. It is then unknown which partitions are missing.
	Unchecked string `json:"unchecked,omitempty"`
	// TrackedTopics names the tracked topics of which it has only the metadata, and no log.
	TrackedTopics []string `json:"tracked_topics,omitempty"`
	// UnsavedTopics lists the TrackedTopics that haven't opted out with log.backup=false.
	UnsavedTopics []string `json:"unsaved_topics,omitempty"`
	// Unconfirmed is nil unless the cluster keeps users. It lacks their later revocations: see [ConfirmUsers].
	Unconfirmed *Unconfirmed `json:"unconfirmed,omitempty"`
}

func trackedTopics(state metadata.State) (names []string) {
	for t := range state.Topics() {
		if t.Tracked {
			names = append(names, t.Name)
		}
	}
	return names
}

// readMetadata returns the state of a replica of the metadata.
func readMetadata(ref *logstore.SnapshotRef, data io.Reader, log iter.Seq2[[]*raftpb.Entry, error]) (metadata.State, error) {
	machine := &metadata.Machine{}
	if err := applier.Replay(machine, ref, data, log); err != nil {
		return metadata.State{}, fmt.Errorf("read the metadata: %w", err)
	}
	return machine.State(), nil
}

// notePartitions reads the snapshot of the metadata, for gaps and for the generation of a restored node.
func (r *Reader) notePartitions(head *GroupHeader, data io.Reader) {
	if head.Group != actors.GroupMeta {
		return
	}
	r.metadata, r.metadataErr = readMetadata(head.ref(), data, nil)
}

// gaps returns what a backup lacks that was read to its end.
func (r *Reader) gaps() Gaps {
	gaps := Gaps{SilentNodes: r.ending.SilentNodes, TrackedTopics: withoutLogs(trackedTopics(r.metadata), r.logs)}
	gaps.Unconfirmed = unconfirmedIn(r.metadata)
	for _, name := range gaps.TrackedTopics {
		if logcopy.IsWanted(r.metadata.Topic(name).SettingsMap()) {
			gaps.UnsavedTopics = append(gaps.UnsavedTopics, name)
		}
	}
	var partitions []string // the groups that the metadata name
	for p := range r.metadata.KindPartitions() {
		partitions = append(partitions, r.metadata.Kind(p.GetKind()).Group(p).Name())
	}
	for _, group := range slices.Concat(partitions, r.ending.Omitted) {
		if !r.seen[group] {
			gaps.Missing = append(gaps.Missing, group)
		}
	}
	if r.metadataErr != nil {
		gaps.Unchecked = r.metadataErr.Error()
	}
	return gaps
}

func (h *GroupHeader) ref() *logstore.SnapshotRef {
	return &logstore.SnapshotRef{Group: h.Group, Index: h.Index, Term: h.Term, Size: h.Size, Checksum: h.Checksum}
}
