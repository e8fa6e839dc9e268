//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// A release that can erase stores a marker in a diary and in a run before its checkpoints. It erases both at the end,
// and is stopped long before their wipe is due.
const erasedDiary, keptDiary, erasedRun = "erased", "erased-not", "erased-run"

// noteOnce always has the same request id.
func (c *appCluster) noteOnce(ctx context.Context, diary, text string) error {
	_, err := c.api.Call(ctx, client.Call{Kind: "diary", Key: diary, Message: "Note", RequestID: "once", Body: jsonText(text)})
	return err
}

func (c *appCluster) storeToErase() {
	c.t.Helper()
	c.must(c.noteOnce(c.t.Context(), erasedDiary, erasedMarker))
	c.must(c.noteOnce(c.t.Context(), keptDiary, keptMarker))
	c.eachSaga([]saga{{pattern: awaitingSignal, id: erasedRun}}, func(s *saga) {
		s.start()
		s.send("Left", erasedMarker)
		s.send("Proceed", "late")
		s.returns(erasedMarker + " late")
	})
}

func (c *appCluster) erase() {
	c.t.Helper()
	c.command(c.members[0], "kinds", "erase", "diary", erasedDiary)
	c.command(c.members[0], "runs", "erase", "saga", erasedRun)
	c.awaitOwedWipe()
}

func (c *appCluster) awaitOwedWipe() {
	c.t.Helper()
	c.until("the first wipe is owed", patience, func(ctx context.Context) error {
		status, err := c.api.WipeStatus(ctx)
		if err == nil && (status.OwedSince.IsZero() || status.Begun != 0) {
			return fmt.Errorf("the status is %+v", status)
		}
		return err
	})
}

// lacksErased requires that the erased data is unreadable, and that a repeated request doesn't bring it back.
func (c *appCluster) lacksErased() {
	c.t.Helper()
	c.until("a repeated request is told of the erasure", patience, func(ctx context.Context) error {
		err := c.noteOnce(ctx, erasedDiary, keptMarker)
		if failure, ok := errors.AsType[*client.Error](err); ok && failure.Reason == "key_erased" {
			return nil
		}
		return errors.Join(errors.New("it isn't"), err)
	})
	c.eachSaga([]saga{{id: erasedDiary}}, func(s *saga) { s.hasNoted() })
	c.eachSaga([]saga{{id: keptDiary}}, func(s *saga) { s.hasNoted(keptMarker) })
	c.eachSaga([]saga{{id: erasedRun}}, func(s *saga) { s.isIn(workflow.Erased) })
}

// wipesErased requires that the only node knows of the wipe that the release owes, and can carry it out.
func (c *appCluster) wipesErased() {
	c.t.Helper()
	m := c.members[0]
	c.lacksErased()
	c.awaitOwedWipe()
	c.command(m, "kinds", "wipe", "--wait", patience.String())
	if files := c.filesWithMarker(m); len(files) > 0 {
		c.t.Errorf("after the wipe, the marker is in %q", files)
	}
}
