//go:build long

package e2e

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// These are the rows of stateSorts for long work, pauses and histories. internal/app/work.go says what
// the counters do for them. The first write after an upgrade waits until the leader knows the feature level.

// openWork is work that stays open until it is finished.
type openWork struct {
	begin, isOpen, finish func(context.Context, *appCluster, item) error
	// outcome returns 1 once the finished work has taken effect.
	outcome func(context.Context, *appCluster, item) (int64, error)
}

func (w openWork) write(ctx context.Context, c *appCluster, i item) error {
	return eventually(ctx, func() error {
		if err := w.begin(ctx, c, i); err != nil {
			return err
		}
		return w.isOpen(ctx, c, i)
	})
}

// check leaves the first item of a batch open through all steps. It finishes the others one step after
// they were written, and from then on they must have taken effect once.
func (w openWork) check(ctx context.Context, c *appCluster, i item) error {
	if i.value == 1 {
		return w.isOpen(ctx, c, i)
	}
	if w.isOpen(ctx, c, i) == nil {
		if err := w.finish(ctx, c, i); err != nil {
			return err
		}
	}
	return eventually(ctx, func() error { return item{i.key, 1}.is(w.outcome(ctx, c, i)) })
}

// asking returns a step that sends a request with an id to the item's key, with a suffix.
func asking(route, suffix string, id int64) func(context.Context, *appCluster, item) error {
	return func(ctx context.Context, c *appCluster, i item) error {
		_, err := c.call(ctx, route, i.key+suffix, id, 0)
		return err
	}
}

func counterOf(suffix string) func(context.Context, *appCluster, item) (int64, error) {
	return func(ctx context.Context, c *appCluster, i item) (int64, error) {
		return c.call(ctx, "counter", i.key+suffix, 0, 0)
	}
}

// hasOne returns an error unless a key has exactly one record in a place, and that is as wanted.
func (c *appCluster) hasOne(ctx context.Context, key string, place client.Place, wanted func(client.Pending) bool) error {
	all, err := c.pendingOf(ctx, key, place)
	if err == nil && (len(all) != 1 || !wanted(all[0])) {
		return fmt.Errorf("%s has %+v in %s", key, all, place)
	}
	return err
}

var deferredRequest = openWork{
	begin: asking("defer", "", 1),
	isOpen: func(ctx context.Context, c *appCluster, i item) error {
		return c.hasOne(ctx, i.key, client.PlaceDeferred, func(p client.Pending) bool { return p.RequestID == "1" })
	},
	finish: asking("reply", "", 2),
	outcome: func(ctx context.Context, c *appCluster, i item) (int64, error) {
		// Once its id has expired, a repeat counts as a new request. The counter still shows that the first was answered.
		if c.isTooOldToRepeat(i) {
			return counterOf("")(ctx, c, i)
		}
		return c.call(ctx, "defer", i.key, 1, 0)
	},
}

var awaitedCall = openWork{
	begin: asking("call", "", 1),
	isOpen: func(ctx context.Context, c *appCluster, i item) error {
		return errors.Join(
			c.hasOne(ctx, i.key, client.PlaceCalls, func(p client.Pending) bool { return p.Name == "long" && p.Deadline != nil }),
			c.hasOne(ctx, receiverOf(i.key), client.PlaceDeferred, func(p client.Pending) bool { return p.Call && p.From.Key == i.key }))
	},
	finish:  asking("reply", receiverOf(""), 1),
	outcome: counterOf(""),
}

var awaitedActivity = openWork{
	begin: asking("run-named", "", 1),
	isOpen: func(ctx context.Context, c *appCluster, i item) error {
		return c.hasOne(ctx, i.key, client.PlaceActivities, func(p client.Pending) bool {
			return p.Name == "long" && p.Tenant == "acme" && p.Deadline != nil && p.ID == p.ActivityID
		})
	},
	finish:  asking("cancel", "", 2),
	outcome: counterOf(""),
}

// pausedReceiver has a message that waits for a paused key.
var pausedReceiver = openWork{
	begin: func(ctx context.Context, c *appCluster, i item) error {
		if _, err := c.api.Durable("counter").PauseKey(ctx, receiverOf(i.key)); err != nil {
			return err
		}
		return asking("transfer", "", 1)(ctx, c, i)
	},
	isOpen: func(ctx context.Context, c *appCluster, i item) error {
		if got, err := c.call(ctx, "counter", receiverOf(i.key), 0, 0); err == nil {
			return fmt.Errorf("the paused key answers %d", got)
		} else if !strings.Contains(err.Error(), "has paused") {
			return err
		}
		return c.hasOne(ctx, receiverOf(i.key), client.PlaceInbox, func(p client.Pending) bool { return p.State == client.WorkPaused })
	},
	finish: func(ctx context.Context, c *appCluster, i item) error {
		_, err := c.api.Durable("counter").ResumeKey(ctx, receiverOf(i.key))
		return err
	},
	outcome: counterOf(receiverOf("")),
}

// waitingRun has taken a step, and waits for a signal with a timeout.
var waitingRun = openWork{
	begin: commandForRun("Start"),
	isOpen: func(ctx context.Context, c *appCluster, i item) error {
		status, err := askRun[workflow.Status](ctx, c, i, "Status")
		if err == nil && (status.Phase != workflow.Running || status.Steps != 2) {
			return fmt.Errorf("the run is %+v", status)
		}
		return err
	},
	finish: commandForRun("Approve"),
	outcome: func(ctx context.Context, c *appCluster, i item) (int64, error) {
		return askRun[int64](ctx, c, i, "Result")
	},
}

func commandForRun(message string) func(context.Context, *appCluster, item) error {
	return func(ctx context.Context, c *appCluster, i item) error {
		_, err := askRun[struct{}](ctx, c, i, message)
		return err
	}
}

func askRun[T any](ctx context.Context, c *appCluster, i item, message string) (answer T, _ error) {
	reply, err := c.api.Call(ctx, client.Call{Kind: "errand", Key: i.key, Message: message, RequestID: rand.Text(), Wait: 30 * time.Second})
	if err != nil {
		return answer, err
	}
	err = json.Unmarshal(reply, &answer)
	return answer, err
}

func writeHistory(ctx context.Context, c *appCluster, i item) error {
	id := int64(0)
	return eventually(ctx, func() error {
		id++
		if _, err := c.call(ctx, "counter", i.key, id, i.value); err != nil {
			return err
		}
		return checkHistory(ctx, c, i)
	})
}

// checkHistory finds the last write, although the key has been read since.
func checkHistory(ctx context.Context, c *appCluster, i item) error {
	sum, errSum := c.call(ctx, "counter", i.key, 0, 0)
	history, err := c.api.Durable("counter").History(ctx, i.key, client.HistoryOptions{})
	if err = errors.Join(errSum, err); err != nil {
		return err
	}
	if turns := history.Turns; len(turns) == 0 || string(turns[0].Message.Value) != fmt.Sprintf(`"%d"`, i.value) || string(turns[0].Answer.Value) != fmt.Sprintf(`"%d"`, sum) {
		return fmt.Errorf("the counter is %d, and its history has %+v", sum, turns)
	}
	return nil
}
