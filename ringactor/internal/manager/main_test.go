package manager

import (
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

func TestMain(m *testing.M) { await.Main(m) }
