//go:build long

package scenarios_test

import (
	"testing"

	"github.com/hupe1980/rivven-cluster/testkit"
)

// TestHunt has the scenarios with which package mutants looks for its bugs, and which no other test runs.
func TestHunt(t *testing.T) {
	t.Run("repeats", func(t *testing.T) { testkit.Run(t, repeatsHunt()) })
	t.Run("backlogs", func(t *testing.T) { testkit.Run(t, backlogsHunt()) })
}
