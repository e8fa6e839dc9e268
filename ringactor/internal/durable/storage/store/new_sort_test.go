package store_test

import (
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// This file is all that the sort of TestNewSort needs. A tag has a key, and a label as its State.
type tag = protocol.KeyState

var (
	tags = store.Declare(store.Spec[*tag]{
		ID:      250,
		Key:     func(t *tag) string { return positionOf(t.GetKey(), string(t.GetState())) },
		Owner:   (*tag).GetKey,
		Indexes: []*store.Index[*tag]{byLabel},
	})
	byLabel = &store.Index[*tag]{ID: 251, Key: func(t *tag) (string, bool) {
		return positionOf(string(t.GetState()), t.GetKey()), true
	}}
)

func positionOf(first, second string) string { return table.Prefix(first).With(second) }

// handleTag adds a tag to its key with "+label", and deletes one with "-label".
func handleTag(t *turn.Turn, command string) {
	if label := command[1:]; command[0] == '+' {
		tags.Put(turn.TxOf(t), &tag{Key: t.Key(), State: []byte(label)})
	} else {
		tags.Delete(turn.TxOf(t), positionOf(t.Key(), label))
	}
}
