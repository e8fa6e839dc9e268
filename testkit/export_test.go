package testkit

import "github.com/hupe1980/rivven-cluster/actors/consensus"

// OnMetadata calls f for each command of the metadata when the first replica applies it.
func (w *World) OnMetadata(f func(*consensus.Applied)) { w.observed.onMetadata = f }
