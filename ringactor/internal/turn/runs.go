package turn

import "github.com/hupe1980/rivven-cluster/ringactor/internal/entry"

// HasLevelRuns reports whether a turn may store what entry.LevelRuns adds.
func HasLevelRuns(t *Turn) bool { return t.batch.level >= entry.LevelRuns }
