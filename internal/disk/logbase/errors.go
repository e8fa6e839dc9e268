package logbase

import (
	"errors"
	"fmt"
)

// ErrNewerFormat means that the data directory was written by a newer version.
var ErrNewerFormat = errors.New("data directory has a newer format")

// DamageError reports data that differs from what was written. The replica stops, and has to be rebuilt from the others.
type DamageError struct {
	Group  string
	Index  uint64
	Detail string
}

func (e *DamageError) Error() string {
	if e.Group == "" {
		return fmt.Sprintf("damage: %s: if the other nodes have a quorum, rebuild this one from them: rivven-node recover reset", e.Detail)
	}
	return fmt.Sprintf("group %q: damage at index %d: %s", e.Group, e.Index, e.Detail)
}
