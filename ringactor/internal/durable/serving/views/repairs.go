package views

import (
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/status/repairnotes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
)

// RepairMargin is how long after a repair a partition's first transaction, or the declaration of a unique
// index, still counts as older than the repair. Clocks differ, and an emptied partition declares its indexes again.
const RepairMargin = 24 * time.Hour

// StaleUnique returns a unique index that needs a rebuild, because a repair may have rolled back the kind's keys or the
// records of who owns which value. why names that repair. Both are "" if no index is stale.
func StaleUnique(tx *store.Tx, directory keymap.Directory, kind string) (index, why string) {
	notes := repairnotes.Notes(directory.Config)
	for d := range unique.Declared(tx) {
		for _, repaired := range []string{kind, unique.Kind} {
			repair := notes.Last(repaired, directory.Kind(repaired).ID)
			if !d.GetRetired() && notes.NeedsRebuild(repair, kind, d.GetIndex()) && d.GetSinceMs() < repair.At.Add(RepairMargin).UnixMilli() {
				return d.GetIndex(), fmt.Sprintf("kind %s was repaired or recovered at %s", repaired, repair.At.Format(time.RFC3339))
			}
		}
	}
	return "", ""
}
