package node_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

func TestOperatorsAndAppsSeeTheBudget(t *testing.T) {
	t.Parallel()
	f, kind := newFleet(t, 1), ringactor.Machine("table", metadata.New, ringactor.Replicas(1))
	cfg := f.config(0)
	cfg.Budget.StateMiB = 1
	n, err := f.tryStart(cfg, node.WithKinds(kind))
	if err != nil {
		t.Fatal(err)
	}
	f.ready(n)
	c, err := client.New(client.Config{Addresses: []string{n.AdminAddress()}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	apply := func(command *metadata.SetConfig) error {
		_, err := ringactor.Apply[*metadata.ConfigChanged](t.Context(), n, kind, "", command)
		return err
	}
	awaitFinding := func(want bool) {
		until(t, fmt.Sprint("the finding is there: ", want), 30*time.Second, func() error {
			s, err := c.Status(t.Context())
			if err == nil && want != slices.ContainsFunc(s.Diagnosis.Findings, func(f client.Finding) bool { return f.Cause == client.CauseStateBudget }) {
				return fmt.Errorf("got %+v", s.Diagnosis)
			}
			return err
		})
	}

	keys := 0
	for ; err == nil && keys < 20; keys++ {
		err = apply(&metadata.SetConfig{Key: fmt.Sprint(keys), Value: make([]byte, 60_000)})
	}
	if !errors.Is(err, partition.ErrOverBudget) || !errors.Is(err, partition.ErrBusy) {
		t.Fatalf("command %d: got %v, want %v", keys, err, partition.ErrOverBudget)
	}
	_, ofKey := c.PutConfig(t.Context(), "new", nil)
	_, ofTopic := c.CreateTopic(t.Context(), client.CreateTopic{Name: "new", Partitions: 1, ReplicationFactor: 1})
	for _, err := range []error{ofKey, ofTopic} {
		if e, ok := errors.AsType[*client.Error](err); !ok || e.Code != client.CodeLimitExceeded {
			t.Errorf("got %v, want the code %s", err, client.CodeLimitExceeded)
		}
	}
	awaitFinding(true)
	for key := range keys {
		if err := apply(&metadata.SetConfig{Key: fmt.Sprint(key), Delete: true}); err != nil {
			t.Fatal(err)
		}
	}
	awaitFinding(false)
}
