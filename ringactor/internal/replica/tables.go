package replica

import (
	// A replica must know every table that a leader may write, although it names only those with
	// fields of their own in an entry.
	_ "github.com/hupe1980/rivven-cluster/ringactor/internal/awaited"
	_ "github.com/hupe1980/rivven-cluster/ringactor/internal/history"
	_ "github.com/hupe1980/rivven-cluster/ringactor/internal/indexes"
	_ "github.com/hupe1980/rivven-cluster/ringactor/internal/pauses"
	_ "github.com/hupe1980/rivven-cluster/ringactor/internal/replies"
	_ "github.com/hupe1980/rivven-cluster/ringactor/internal/transactions"
)
