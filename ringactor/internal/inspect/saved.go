package inspect

import (
	"iter"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/stored"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/views"
)

// Saved is a durable partition in a backup, which is read without a cluster.
type Saved struct {
	settings settings.Settings
	replica  replica.Replica
}

// NewSaved returns an empty partition. Without the settings of its kind, states are exported as base64.
func NewSaved(s settings.Settings) *Saved { return &Saved{settings: s} }

// Machine returns the machine that gives the partition its state.
func (s *Saved) Machine() consensus.Machine { return s.replica.NewMachine(nil) }

// Modulus returns that of the keys that the partition takes for its own, 0 unless it has split.
func (s *Saved) Modulus() uint32 { return s.replica.State().Share.GetModulus() }

// Lines yields the export of the keys that have a prefix, and the remainder partition by modulus. During
// a split, the state has records of other keys too.
func (s *Saved) Lines(partition, modulus uint32, prefix string) iter.Seq2[Line, error] {
	state := *s.replica.State()
	state.Share = &keymap.Share{Modulus: modulus, Partition: partition}
	view := &views.Partition{State: &state, Settings: &s.settings}
	return func(yield func(Line, error) bool) {
		for page := (*protocol.ExportPage)(nil); page == nil || page.GetNext() != nil; {
			if err := stored.Catch(func() {
				answer, _ := view.Answer(&protocol.ExportKeys{Prefix: prefix, From: page.GetNext()}) // an export is never refused
				page, _ = answer.(*protocol.ExportPage)
			}); err != nil {
				yield(Line{}, err)
				return
			}
			for _, record := range page.GetRecords() {
				if !yield(lineOf(record), nil) {
					return
				}
			}
		}
	}
}
