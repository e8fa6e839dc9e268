package replica

import (
	// A replica must know every table that a leader may write, although it names only those with
	// fields of their own in an entry.
	_ "github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/erasures"
	_ "github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/history"
	_ "github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/indexes"
	_ "github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	_ "github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/pauses"
	_ "github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	_ "github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/transactions"
)
