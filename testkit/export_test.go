package testkit

import (
	"time"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// OnMetadata calls f for each command of the metadata when the first replica applies it.
func (w *World) OnMetadata(f func(*consensus.Applied)) { w.observed.onMetadata = f }

// SetApplyTimes makes the state machines of nodes take a time for each message, and all others none.
func (w *World) SetApplyTimes(byNode map[int]time.Duration) { w.applyTimes = byNode }
