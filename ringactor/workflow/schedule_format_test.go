package workflow

import (
	"bytes"
	"os"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/schedules"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// testdata/schedules.json is golden data with every field that is stored for schedules and for observers.
func TestSchedulesKeepTheirFormat(t *testing.T) {
	type format struct {
		Key     stored.State
		Launch  stored.Launch
		Landing stored.Landing
		Order   schedules.Order
		Receipt schedules.Receipt
	}
	golden, err := os.ReadFile("testdata/schedules.json")
	if err != nil {
		t.Fatal(err)
	}
	if again, err := plain.For[format]().Parse(golden); !bytes.Equal(again, bytes.TrimSpace(golden)) {
		t.Errorf("it is now stored as %s: %v", again, err)
	}
}
