package access

import (
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
)

func TestOnlyLastingRefusalsAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tokens := WithoutFile(zap.NewNop())
		tokens.NoteForbidden("curious", "GET /v1/backup")
		for range 7 {
			if got := tokens.RefusedUsers(); len(got) > 0 {
				t.Fatalf("%v are reported too early", got)
			}
			tokens.NoteForbidden("billing", "Fetch/orders-eu")
			tokens.NoteForbidden("", "Fetch/orders-eu")
			<-time.After(refusedFor / 6)
		}
		tokens.NoteForbidden("curious", "GET /v1/backup")
		if got := tokens.RefusedUsers(); len(got) != 1 || got[0].Name != "billing" || got[0].Request != "Fetch/orders-eu" {
			t.Errorf("got %v, want only billing", got)
		}
		<-time.After(refusalPause)
		if got := tokens.RefusedUsers(); len(got) > 0 {
			t.Errorf("%v are still reported", got)
		}
	})
}
