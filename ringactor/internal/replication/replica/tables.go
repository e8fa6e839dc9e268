package replica

import (
	// A replica must know every table that a leader may write, although it names only those with
	// fields of their own in an entry.
	_ "github.com/hupe1980/rivven-cluster/ringactor/internal/state/awaited"
	_ "github.com/hupe1980/rivven-cluster/ringactor/internal/state/deferredreplies"
	_ "github.com/hupe1980/rivven-cluster/ringactor/internal/state/erasures"
	_ "github.com/hupe1980/rivven-cluster/ringactor/internal/state/history"
	_ "github.com/hupe1980/rivven-cluster/ringactor/internal/state/indexes"
	_ "github.com/hupe1980/rivven-cluster/ringactor/internal/state/pauses"
	_ "github.com/hupe1980/rivven-cluster/ringactor/internal/state/transactions"
)
