package workflow

import (
	"bytes"
	"os"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
)

// testdata/schedules.json is golden data with every field that is stored for schedules and for observers.
func TestSchedulesKeepTheirFormat(t *testing.T) {
	type stored struct {
		Key     state
		Launch  launch
		Landing landing
		Order   scheduleOrder
		Receipt scheduleReceipt
	}
	golden, err := os.ReadFile("testdata/schedules.json")
	if err != nil {
		t.Fatal(err)
	}
	if again, err := plain.For[stored]().Parse(golden); !bytes.Equal(again, bytes.TrimSpace(golden)) {
		t.Errorf("it is now stored as %s: %v", again, err)
	}
}
