package dispatch

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/hupe1980/rivven-cluster/actors/partition"
)

func TestTimeIsUpSaysUnavailableOnce(t *testing.T) {
	last := fmt.Errorf("%w: its archive can't be read", partition.ErrUnavailable)
	err := TimeIsUp(nil, last)
	if want := "unavailable: its archive can't be read: context deadline exceeded"; err.Error() != want {
		t.Errorf("got %q, want %q", err, want)
	}
	for _, cause := range []error{partition.ErrUnavailable, context.DeadlineExceeded, last} {
		if !errors.Is(err, cause) {
			t.Errorf("%q doesn't match %q", err, cause)
		}
	}
}
