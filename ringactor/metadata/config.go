package metadata

import (
	"bytes"

	"google.golang.org/protobuf/proto"
)

func (s *transition) setConfig(c *SetConfig) (proto.Message, error) {
	if err := ValidConfigKey(c.Key); err != nil {
		return nil, err
	}
	if len(c.Value) > MaxConfigValue {
		return nil, refuse(ReasonLimit, "value of config key %q has %d bytes, want at most %d", c.Key, len(c.Value), MaxConfigValue)
	}
	if err := s.checkFence(c.Fence); err != nil {
		return nil, err
	}
	old := s.Config(c.Key)
	if c.ExpectedRevision != nil && *c.ExpectedRevision != old.GetRevision() {
		return nil, refuse(ReasonRevisionMismatch, "config key %q has revision %d, not the expected %d: read it again", c.Key, old.GetRevision(), *c.ExpectedRevision)
	}
	if c.Delete {
		if len(c.Value) > 0 {
			return nil, refuse(ReasonInvalid, "config key %q: a deletion can't have a value", c.Key)
		}
		if old == nil {
			return &ConfigChanged{Key: c.Key}, nil
		}
		s.deleteKey(c.Key)
		return &ConfigChanged{Key: c.Key, Revision: s.index}, nil
	}
	if err := s.checkRoomFor(c.Key); err != nil {
		return nil, err
	}
	s.writeKey(&ConfigEntry{Key: c.Key, Value: bytes.Clone(c.Value), Revision: s.index})
	return &ConfigChanged{Key: c.Key, Revision: s.index}, nil
}

func (s State) checkRoomFor(key string) error {
	if treeOf(s.config).Len() >= MaxConfigKeys && s.Config(key) == nil {
		return refuse(ReasonLimit, "there are %d config keys, which is the limit: delete one first", treeOf(s.config).Len())
	}
	return nil
}

// checkFence accepts nil.
func (s State) checkFence(f *PartitionFence) error {
	if f == nil {
		return nil
	}
	t := s.topicRecord(f.Topic)
	exists := t != nil && bytes.Equal(t.Id, f.TopicId)
	switch {
	case f.LeaderEpoch == 0 && exists:
		return refuse(ReasonAlreadyExists, "topic %.249q exists", f.Topic)
	case f.LeaderEpoch != 0 && (!exists || s.Partition(f.Topic, f.Partition).GetLeaderEpoch() != f.LeaderEpoch):
		return refuse(ReasonStaleEpoch, "partition %.249s/%d no longer has the leader epoch %d",
			f.Topic, f.Partition, f.LeaderEpoch)
	}
	return nil
}
