package metadata

// Changes is what one command has done to keys, leases and locks. It is not part of the digest or
// of a snapshot. Callers must not change it.
type Changes struct {
	Keys             []KeyChange // in the order in which they were made
	Started, Ended   []uint64    // ids of leases
	Granted, Removed []*Claim    // those that now hold their lock; those that left its queue
}

// KeyChange is a write or a deletion. The entry of a deletion has only its key and revision.
type KeyChange struct {
	Entry   *ConfigEntry
	Deleted bool
}

// Changes returns the changes of the command that made this state. A refused command makes none.
func (s State) Changes() Changes {
	if s.changes == nil {
		return Changes{}
	}
	return *s.changes
}

func (s *transition) changed() *Changes {
	if s.changes == nil {
		s.changes = &Changes{}
	}
	return s.changes
}

func (s *transition) writeKey(e *ConfigEntry) {
	s.putConfig(e)
	s.changed().Keys = append(s.changed().Keys, KeyChange{Entry: e})
}

func (s *transition) deleteKey(key string) {
	s.removeConfig(key)
	s.changed().Keys = append(s.changed().Keys, KeyChange{Entry: &ConfigEntry{Key: key, Revision: s.index}, Deleted: true})
}
