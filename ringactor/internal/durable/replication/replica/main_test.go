package replica

import (
	"testing"

	"github.com/hupe1980/rivven-cluster/testkit/await"
)

func TestMain(m *testing.M) { await.Main(m) }
