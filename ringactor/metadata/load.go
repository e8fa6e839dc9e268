package metadata

import (
	"cmp"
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
}

func (l *loader) decode(typ byte, payload []byte) error {
	var err error
	switch typ {
	case recordNode:
		err = decodeInto(payload, &Node{}, l.addNode)
	case recordTopic:
		err = decodeInto(payload, &Topic{}, l.addTopic)
	case recordPartition:
		err = decodeInto(payload, &Partition{}, l.addPartition)
	case recordConfig:
		err = decodeInto(payload, &ConfigEntry{}, l.addConfig)
	case recordKind:
		err = decodeInto(payload, &Kind{}, l.addKind)
	case recordKindPartition:
		err = decodeInto(payload, &KindPartition{}, l.addKindPartition)
	case recordCoordination:
		err = decodeInto(payload, &Coordination{}, l.addCoordination)
	case recordLease:
		err = decodeInto(payload, &Lease{}, l.addLease)
	case recordClaim:
		err = decodeInto(payload, &Claim{}, l.addClaim)
	default:
		err = fmt.Errorf("the type is unknown")
	}
	if err != nil {
		return fmt.Errorf("%w: record of type %d: %w", ErrSnapshot, typ, err)
	}
	return nil
}

func decodeInto[T proto.Message](payload []byte, m T, add func(T) error) error {
	if err := proto.Unmarshal(payload, m); err != nil {
		return err
	}
	return add(m)
}

// checkRecord checks that a record has no fields of a newer version and that its key is higher than the last one.
func (l *loader) checkRecord(typ byte, m proto.Message, major, minor string) error {
	switch {
	case !m.ProtoReflect().IsValid():
		return fmt.Errorf("the record is missing")
	case consensus.HasUnknownFields(m):
		return fmt.Errorf("%s has fields of a newer version", major)
	case typ < l.typ, typ == l.typ && (major < l.last[0] || major == l.last[0] && minor <= l.last[1]):
		return fmt.Errorf("%s is out of order", major)
	}
	l.typ, l.last = typ, [2]string{major, minor}
	return nil
}

func (l *loader) addNode(n *Node) error {
	if err := l.checkRecord(recordNode, n, fmt.Sprintf("%020d", n.GetNodeId()), ""); err != nil {
		return err
	}
	if err := checkNode(n); err != nil {
		return err
	}
	if l.state.nodes.Len() >= MaxNodes {
		return refuse(ReasonLimit, "more than %d nodes", MaxNodes)
	}
	l.state.putNode(n)
	return nil
}

func (l *loader) addTopic(t *Topic) error {
	if err := l.checkRecord(recordTopic, t, t.GetName(), ""); err != nil {
		return err
	}
	if err := ValidTopicName(t.Name); err != nil {
		return err
	}
	if err := checkTopic(t); err != nil {
		return err
	}
	if l.state.topics.Len() >= MaxTopics {
		return refuse(ReasonLimit, "more than %d topics", MaxTopics)
	}
	l.state.putTopic(t)
	return nil
}

func (l *loader) addPartition(p *Partition) error {
	if err := l.checkRecord(recordPartition, p, p.GetTopic(), fmt.Sprintf("%010d", p.GetPartition())); err != nil {
		return err
	}
	t := l.state.topicRecord(p.Topic)
	if t == nil || p.Partition >= t.Partitions {
		return refuse(ReasonInvalid, "partition %s/%d does not belong to its topic", p.Topic, p.Partition)
	}
	if p.LeaderEpoch == 0 || p.PartitionEpoch < p.LeaderEpoch {
		return refuse(ReasonInvalid, "partition %s/%d has leader epoch %d and partition epoch %d", p.Topic, p.Partition, p.LeaderEpoch, p.PartitionEpoch)
	}
	if err := l.state.checkReplicas(p.Topic, p.Partition, p.Replicas); err != nil {
		return err
	}
	if err := checkISR(p, p.Isr, p.Leader); err != nil {
		return err
	}
	if l.state.partitions.Len() >= MaxPartitionsTotal {
		return refuse(ReasonLimit, "more than %d partitions", MaxPartitionsTotal)
	}
	l.state.putPartition(p)
	return nil
}

func (l *loader) addConfig(e *ConfigEntry) error {
	if err := l.checkRecord(recordConfig, e, e.GetKey(), ""); err != nil {
		return err
	}
	if err := ValidConfigKey(e.Key); err != nil {
		return err
	}
	if len(e.Value) > MaxConfigValue || e.Revision == 0 || l.state.config.Len() >= MaxConfigKeys {
		return refuse(ReasonLimit, "config key %q has %d bytes at revision %d, or there are more than %d keys", e.Key, len(e.Value), e.Revision, MaxConfigKeys)
	}
	l.state.putConfig(e)
	return nil
}

func (l *loader) addKind(k *Kind) error {
	if err := l.checkRecord(recordKind, k, k.GetName(), ""); err != nil {
		return err
	}
	if err := ValidKind(k); err != nil {
		return err
	}
	if k.Id == 0 {
		return refuse(ReasonInvalid, "kind %q has no id", k.Name)
	}
	if l.state.kinds.Len() >= MaxKinds {
		return refuse(ReasonLimit, "more than %d kinds", MaxKinds)
	}
	l.state.putKind(k)
	return nil
}

func (l *loader) addKindPartition(p *KindPartition) error {
	if err := l.checkRecord(recordKindPartition, p, p.GetKind(), fmt.Sprintf("%010d", p.GetPartition())); err != nil {
		return err
	}
	k := l.state.Kind(p.Kind)
	if k == nil || p.Partition >= k.Modulus(p) || p.Modulus != 0 && k.Type != KindDurable {
		return refuse(ReasonInvalid, "partition %s/%d does not belong to its kind", p.Kind, p.Partition)
	}
	if p.Version == 0 || p.SettledVersion > p.Version || p.SettledVersion == 0 && p.Version > 1 {
		return refuse(ReasonInvalid, "partition %s/%d has version %d and settled version %d", p.Kind, p.Partition, p.Version, p.SettledVersion)
	}
	if err := cmp.Or(checkText("reason", p.Reason, false), checkText("reason", p.SplitReason, false)); err != nil {
		return err
	}
	if p.GroupId != 0 && p.GroupId <= k.Id {
		return refuse(ReasonInvalid, "partition %s/%d has group id %d, which is not above the kind's id %d", p.Kind, p.Partition, p.GroupId, k.Id)
	}
	if err := l.state.checkKindReplicas(k, p.Partition, p.Replicas, MaxReplicationFactor); err != nil {
		return err
	}
	if l.state.kindPartitions.Len() >= MaxKindPartitionsTotal {
		return refuse(ReasonLimit, "more than %d partitions of kinds", MaxKindPartitionsTotal)
	}
	l.state.putKindPartition(p)
	return nil
}

// verify compares the state with the counts and the digest at the snapshot's end.
func (l *loader) verify(want *SnapshotEnd) error {
	if consensus.HasUnknownFields(want) {
		return fmt.Errorf("%w: the last record has fields of a newer version", ErrSnapshot)
	}
	l.state.epochFloor = want.GetEpochFloor()
	if got := l.state.snapshotEnd(); !proto.Equal(got, want) {
		return fmt.Errorf("%w: it contains %v, the last record says %v", ErrSnapshot, got, want)
	}
	for _, t := range l.state.topics.All() {
		want := t.Partitions
		if !t.isComplete() {
			want = t.Assigned
		}
		if n := len(slices.Collect(l.state.partitionRecords(t.Name))); n != int(want) {
			return fmt.Errorf("%w: topic %q has %d of its %d partitions", ErrSnapshot, t.Name, n, want)
		}
	}
	for k := range l.state.Kinds() {
		if !l.state.hasEachKeyOnce(k) {
			return fmt.Errorf("%w: kind %q lacks some of its partitions, or has too many", ErrSnapshot, k.Name)
		}
	}
	return l.verifyLeasedKeys()
}
