//go:build long

package cli_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/node/recovery"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

func TestStatusSaysWhatARecoveryLeavesToDo(t *testing.T) {
	await.Long(t)
	users, carts := defineTexts("user"), defineTexts("cart")
	ringactor.Unique(users, "name", func(name *string) string { return *name })
	shop := shoptest.StartWithKind(t, users.Kind)
	shop.Deploy(users.Kind, carts.Kind)
	shop.Until("the transaction succeeds", func() bool {
		return ringactor.Transact(t.Context(), shop.Node, users.set.On("u", "ann"), carts.set.On("c", "tea")) == nil
	})
	cfg := shop.Config()
	if err := shop.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	plan, err := recovery.MakePlan(cfg.DataDir, cfg.ID, time.Now())
	if err == nil {
		_, err = plan.Apply(recovery.Target{DataDir: cfg.DataDir, ClusterName: cfg.Name, NodeID: cfg.ID, Address: "127.0.0.1:1", DirectoryID: actors.ID{1}, Now: time.Now()})
	}
	if err != nil {
		t.Fatal(err)
	}
	shop.Deploy(users.Kind, carts.Kind)
	expect := commandsFor(t, shop)
	awaitStatus := func(want int) {
		t.Helper()
		shop.Until(fmt.Sprint("the status exits with ", want), func() bool {
			_, _, exit := run(t, "status")
			return exit == want
		})
	}
	awaitStatus(client.CauseTransactionsTorn.ExitCode())
	expect("repair accept", 0)
	awaitStatus(client.CauseUniqueStale.ExitCode())
	expect("status", client.CauseUniqueStale.ExitCode(), "indexes rebuild user name")
	if err := ringactor.Erase(t.Context(), shop.Node, users.Kind, "u"); ringactor.RefusalReason(err) != "not_erasable" {
		t.Errorf("erasing with a stale unique index: %v", err)
	}
	expect("indexes rebuild user name", 0)
	awaitStatus(0)
	expect("kinds erase user u", 0)
}
