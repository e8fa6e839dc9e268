package wire

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlySleepMakesAJumpOfTheWallClockAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p Pauses
		awake, _ := p.Check(t.Context())
		p.seenOnWall = p.seenOnWall.Add(-time.Hour)
		if p.Check(t.Context()); awake.Ctx.Err() != nil {
			t.Error("setting the clock counts as a pause")
		}
		p.seenOnWall = p.seenOnWall.Add(-time.Hour)
		p.suspended -= time.Hour
		if p.Check(t.Context()); awake.Ctx.Err() == nil {
			t.Error("an hour of sleep goes unnoticed")
		}
	})
}
