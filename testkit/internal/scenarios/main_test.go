//go:build long

package scenarios_test

import (
	"testing"

	"github.com/hupe1980/rivven-cluster/testkit/internal/stage"
)

func TestMain(m *testing.M) { stage.Main(m) }
