package metadata

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// loader builds a state from the records of a snapshot or an export. It checks every record and their order.
type loader struct {
	state draft
	typ   byte
	last  [2]string
	count int // of the records of typ
}

func (l *loader) decode(typ byte, payload []byte) error {
	for _, t := range tables {
		if t.typ == typ {
			return faultIn(typ, t.decode(l, payload))
		}
	}
	return faultIn(typ, errors.New("the type is unknown"))
}

func faultIn(typ byte, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: record of type %d: %w", errSnapshot, typ, err)
}

// checkRecord checks that a record has no fields of a newer version and that its key is higher than the last one.
func (l *loader) checkRecord(typ byte, m orderedRecord) error {
	major, minor := m.position()
	switch {
	case !m.ProtoReflect().IsValid():
		return fmt.Errorf("the record is missing")
	case consensus.HasUnknownFields(m):
		return fmt.Errorf("%s has fields of a newer version", major)
	case typ < l.typ, typ == l.typ && (major < l.last[0] || major == l.last[0] && minor <= l.last[1]):
		return fmt.Errorf("%s is out of order", major)
	case typ > l.typ:
		l.count = 0
	}
	l.typ, l.last, l.count = typ, [2]string{major, minor}, l.count+1
	return nil
}

func (s *draft) loadNode(n *Node) error {
	if err := checkNode(n, true); err != nil {
		return err
	}
	s.putNode(n)
	return nil
}

func (s *draft) loadTopic(t *Topic) error {
	if err := ValidTopicName(t.Name); err != nil {
		return err
	}
	if err := checkTopic(t); err != nil {
		return err
	}
	s.putTopic(t)
	return nil
}

func (s *draft) loadPartition(p *Partition) error {
	t := s.topicRecord(p.Topic)
	if t == nil || p.Partition >= t.Partitions {
		return refuse(ReasonInvalid, "partition %s/%d does not belong to its topic", p.Topic, p.Partition)
	}
	if p.LeaderEpoch == 0 || p.PartitionEpoch < p.LeaderEpoch {
		return refuse(ReasonInvalid, "partition %s/%d has leader epoch %d and partition epoch %d", p.Topic, p.Partition, p.LeaderEpoch, p.PartitionEpoch)
	}
	if err := s.checkPartition(t, p); err != nil {
		return err
	}
	s.putPartition(p)
	return nil
}

func (s *draft) loadConfig(e *ConfigEntry) error {
	if err := ValidConfigKey(e.Key); err != nil {
		return err
	}
	if len(e.Value) > MaxConfigValue || e.Revision == 0 {
		return refuse(ReasonLimit, "config key %q has %d bytes at revision %d", e.Key, len(e.Value), e.Revision)
	}
	s.putConfig(e)
	return nil
}

func (s *draft) loadKind(k *Kind) error {
	if err := ValidKind(k); err != nil {
		return err
	}
	if k.Id == 0 {
		return refuse(ReasonInvalid, "kind %q has no id", k.Name)
	}
	s.putKind(k)
	return nil
}

func (s *draft) loadKindPartition(p *KindPartition) error {
	k := s.Kind(p.Kind)
	if k == nil || p.Partition >= k.Modulus(p) || p.Modulus != 0 && k.Type != KindDurable {
		return refuse(ReasonInvalid, "partition %s/%d does not belong to its kind", p.Kind, p.Partition)
	}
	if p.Version == 0 || p.SettledVersion > p.Version || p.SettledVersion == 0 && p.Version > 1 && k.ResizedAt == 0 {
		return refuse(ReasonInvalid, "partition %s/%d has version %d and settled version %d", p.Kind, p.Partition, p.Version, p.SettledVersion)
	}
	if err := cmp.Or(checkText("reason", p.Reason, false), checkText("reason", p.SplitReason, false)); err != nil {
		return err
	}
	if p.GroupId != 0 && p.GroupId <= k.Id {
		return refuse(ReasonInvalid, "partition %s/%d has group id %d, which is not above the kind's id %d", p.Kind, p.Partition, p.GroupId, k.Id)
	}
	if err := s.checkKindReplicas(k, p.Partition, p.Replicas, MaxReplicationFactor); err != nil {
		return err
	}
	s.putKindPartition(p)
	return nil
}

// finish returns the state, unless verify finds a fault.
func (l *loader) finish(end *SnapshotEnd) (State, error) {
	if err := l.verify(end); err != nil {
		return State{}, err
	}
	return l.state.State, nil
}

// verify compares the state with the counts and the digest at the snapshot's end.
func (l *loader) verify(want *SnapshotEnd) error {
	if consensus.HasUnknownFields(want) {
		return fmt.Errorf("%w: the last record has fields of a newer version", errSnapshot)
	}
	l.state.epochFloor = want.GetEpochFloor()
	if got := l.state.snapshotEnd(); !proto.Equal(got, want) {
		return fmt.Errorf("%w: it contains %v, the last record says %v", errSnapshot, got, want)
	}
	for _, t := range treeOf(l.state.topics).All() {
		want := t.Partitions
		if !t.isComplete() {
			want = t.Assigned
		}
		if n := len(slices.Collect(l.state.partitionRecords(t.Name))); n != int(want) {
			return fmt.Errorf("%w: topic %q has %d of its %d partitions", errSnapshot, t.Name, n, want)
		}
	}
	for k := range l.state.Kinds() {
		if !l.state.hasEachKeyOnce(k) {
			return fmt.Errorf("%w: kind %q lacks some of its partitions, or has too many", errSnapshot, k.Name)
		}
	}
	return l.verifyLeasedKeys()
}
