package node_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// The metadata has a later level while the data directory has no record of it, as after restoring a newer backup.
func TestANodeRefusesTheClusterOfALaterRelease(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 1)
	n := f.start(0)
	f.ready(n)
	until(t, "the node records its level", time.Minute, func() error {
		if level := n.Store().Reader.(logstore.Leveled).Level(); level != featurelevel.Latest {
			return fmt.Errorf("it has level %d", level)
		}
		return nil
	})

	later := fmt.Sprint(featurelevel.Latest + 1)
	n.System().Root.Send(n.Swim(), &nodeview.ReplaceTags{
		Owns: func(tag string) bool { return tag == ringactor.TagFeatureLevel },
		Tags: map[string]string{ringactor.TagFeatureLevel: later},
	})
	<-n.Done()
	if err := n.Err(); !strings.Contains(fmt.Sprint(err), "uses feature level "+later) {
		t.Errorf("the node has stopped with %v", err)
	}
	if _, err := f.tryStart(f.config(0)); !errors.Is(err, logstore.ErrNewerFormat) {
		t.Errorf("the next start has ended with %v", err)
	}
}
