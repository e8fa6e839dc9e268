package configkeys_test

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/configkeys"
	"github.com/hupe1980/rivven-cluster/node/internal/health/events"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

func ExampleRecord() {
	machine := metadata.New()
	entry := consensus.Entry{Index: 1, Command: &metadata.SetConfig{Key: "colour", Value: []byte("red")}}
	_, err := machine.Apply(entry)
	applied := &consensus.Applied{Entry: entry, Err: err, State: machine.(consensus.Viewer).View()}

	history := events.NewLog[[]client.ConfigEvent](configkeys.MaxBytes)
	configkeys.Record(history, applied)
	configkeys.Record(history, applied)
	for _, changes := range history.Read(0, 10).Values {
		fmt.Printf("%s %s=%s\n", changes[0].Type, changes[0].Key, changes[0].Value)
	}
	// Output: put colour=red
}
