package wire

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestIdempotentBatchesAreDroppedOnlyAfterALongPause(t *testing.T) {
	for pause, want := range map[time.Duration]error{2500 * time.Millisecond: nil, longPauseLimit: nil, longPauseLimit + 1: errAfterPause} {
		synctest.Test(t, func(t *testing.T) {
			s := &Server{ctx: t.Context()}
			c := &Call{server: s, conn: &Conn{queueEmptyAt: time.Now()}}
			c.CheckFresh(true)
			open := c.Awake
			<-time.After(pause)
			if err := c.CheckFresh(true); !errors.Is(err, want) || (open.Err() == nil) != (want == nil) {
				t.Errorf("after %v, a queued batch gets %v, and an open append %v", pause, err, open.Err())
			}
			if c.CheckFresh(false) == nil {
				t.Errorf("after %v, another producer's batch is served", pause)
			}
		})
	}
}
