//go:build long

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func TestEachMailIsSent(t *testing.T) {
	testkit.Run(t, testkit.AppScenario(func(w *testkit.World) testkit.App {
		var stored []string
		sent := map[string]bool{}
		send = flakyServer(w.Rand("mail server"), sent)
		files := topiclog.FilesOn(func(h topic.Host) storage.Disk { return w.Node(int(h.Node)).AppDisk() })
		return testkit.App{
			Kinds: []ringactor.Kind{topiclog.Topics("*", files), mailer},
			Prepare: func(ctx context.Context, c *testkit.Caller) error {
				return c.Node().Topics().Ensure(ctx, "mails", topic.Config{Partitions: 1})
			},
			Client: func(ctx context.Context, c *testkit.Caller) error {
				address := fmt.Sprintf("user%d@example.com", c.Number)
				_, err := topiclog.NewClient(c).Append(ctx, "mails", 0, []byte(address))
				if err == nil {
					stored = append(stored, address)
				}
				return err
			},
			Check: func(context.Context, *testkit.Caller) error {
				for _, address := range stored {
					if !sent[address] {
						return fmt.Errorf("%s has got no mail", address)
					}
				}
				return nil
			},
		}
	}))
}

// flakyServer refuses some addresses at their first attempt.
func flakyServer(r *rand.Rand, sent map[string]bool) func(context.Context, string) error {
	return func(ctx context.Context, address string) error {
		if _, isKnown := sent[address]; !isKnown && r.IntN(4) == 0 {
			sent[address] = false
			return errors.New("try again later")
		}
		err := testkit.Sleep(ctx, time.Second)
		sent[address] = sent[address] || err == nil
		return err
	}
}
