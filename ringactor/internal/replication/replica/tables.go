package replica

import (
	// A replica must know every table that a leader may write, although it names only those with
	// fields of their own in an entry.
	_ "github.com/hupe1980/rivven-cluster/ringactor/internal/sorts/awaited"
	_ "github.com/hupe1980/rivven-cluster/ringactor/internal/sorts/history"
	_ "github.com/hupe1980/rivven-cluster/ringactor/internal/sorts/indexes"
	_ "github.com/hupe1980/rivven-cluster/ringactor/internal/sorts/pauses"
	_ "github.com/hupe1980/rivven-cluster/ringactor/internal/sorts/replies"
	_ "github.com/hupe1980/rivven-cluster/ringactor/internal/sorts/transactions"
)
