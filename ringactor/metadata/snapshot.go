package metadata

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/records"
)

// A snapshot has the format of package records. Its records are nodes, topics, partitions, config, kinds, partitions of kinds, the epoch, leases and claims, each sorted by key, and a SnapshotEnd with counts and digest.
const (
	snapshotMagic   = "RVMD"
	snapshotVersion = 1
	// maxRecord is the longest record, in bytes.
	maxRecord = MaxConfigValue + 4<<10
)

// ErrSnapshot is wrapped by the errors of a snapshot or export that is damaged or of another version.
var ErrSnapshot = records.ErrInvalid

// WriteTo writes the state as a snapshot. Equal states have equal snapshots.
func (s State) WriteTo(w io.Writer) (int64, error) {
	out := records.NewWriter(w, snapshotMagic, snapshotVersion)
	for n := range s.Nodes() {
		out.Write(recordNode, n)
	}
	for _, t := range s.topics.All() {
		out.Write(recordTopic, t)
	}
	for _, p := range s.partitions.All() {
		out.Write(recordPartition, p)
	}
	for _, c := range s.config.All() {
		out.Write(recordConfig, c)
	}
	for k := range s.Kinds() {
		out.Write(recordKind, k)
	}
	for p := range s.KindPartitions() {
		out.Write(recordKindPartition, p)
	}
	if c := s.Coordination(); c != nil {
		out.Write(recordCoordination, c)
	}
	for l := range s.Leases() {
		out.Write(recordLease, l)
	}
	for _, c := range s.claims.All() {
		out.Write(recordClaim, c)
	}
	return out.Close(s.snapshotEnd())
}

func (s State) snapshotEnd() *SnapshotEnd {
	return &SnapshotEnd{
		Nodes: uint64(s.nodes.Len()), Topics: uint64(s.topics.Len()),
		Partitions: uint64(s.partitions.Len()), Config: uint64(s.config.Len()), Digest: s.Digest(), EpochFloor: s.epochFloor,
		Kinds: uint64(s.kinds.Len()), KindPartitions: uint64(s.kindPartitions.Len()),
		Leases: uint64(s.leases.Len()), Claims: uint64(s.claims.Len()),
	}
}

// ReadState reads a snapshot. It checks the checksum, the order, the counts, the digest and the rules for each record. Errors wrap [ErrSnapshot], or are the reader's own.
func ReadState(r io.Reader) (State, error) {
	in, err := records.NewReader(r, snapshotMagic, snapshotVersion, maxRecord)
	if err != nil {
		return State{}, err
	}
	var l loader
	for {
		typ, payload, err := in.Next()
		if err != nil {
			return State{}, err
		}
		if typ == records.KindEnd {
			var end SnapshotEnd
			if err := proto.Unmarshal(payload, &end); err != nil {
				return State{}, fmt.Errorf("%w: the last record: %w", ErrSnapshot, err)
			}
			if err := l.verify(&end); err != nil {
				return State{}, err
			}
			return l.state.State, nil
		}
		if err := l.decode(typ, payload); err != nil {
			return State{}, err
		}
	}
}

// StateFrom returns the state in an Export, with the same checks as [ReadState].
func StateFrom(e *Export) (State, error) {
	var l loader
	err := errors.Join(
		addAll(&l, recordNode, e.GetNodes(), (*loader).addNode), addAll(&l, recordTopic, e.GetTopics(), (*loader).addTopic),
		addAll(&l, recordPartition, e.GetPartitions(), (*loader).addPartition), addAll(&l, recordConfig, e.GetConfig(), (*loader).addConfig),
		addAll(&l, recordKind, e.GetKinds(), (*loader).addKind), addAll(&l, recordKindPartition, e.GetKindPartitions(), (*loader).addKindPartition),
		addAll(&l, recordCoordination, e.GetCoordination(), (*loader).addCoordination),
		addAll(&l, recordLease, e.GetLeases(), (*loader).addLease), addAll(&l, recordClaim, e.GetClaims(), (*loader).addClaim))
	if err != nil {
		return State{}, err
	}
	end := l.state.snapshotEnd()
	end.Digest, end.EpochFloor = e.GetDigest(), e.GetEpochFloor()
	if err := l.verify(end); err != nil {
		return State{}, err
	}
	return l.state.State, nil
}

func addAll[T any](l *loader, typ byte, list []T, add func(*loader, T) error) error {
	for _, r := range list {
		if err := add(l, r); err != nil {
			return fmt.Errorf("%w: record of type %d: %w", ErrSnapshot, typ, err)
		}
	}
	return nil
}

// Equal reports whether two states hold the same records.
func (s State) Equal(o State) bool {
	if s.Digest() != o.Digest() {
		return false
	}
	var a, b bytes.Buffer
	_, errA := s.WriteTo(&a)
	_, errB := o.WriteTo(&b)
	return errA == nil && errB == nil && bytes.Equal(a.Bytes(), b.Bytes())
}
