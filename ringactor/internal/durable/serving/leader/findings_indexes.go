package leader

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/indexes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
)

func (f *findings) indexProblem(tx *store.Tx) actors.Problem {
	p := actors.Problem{Cause: finding.IndexFailing.Cause}
	for _, index := range indexes.CatalogOf(tx).GetIndexes() {
		if key := index.FirstMarked(tx, f.head.Share, indexes.Failed); key != "" && f.p.Settings.Indexes.Of(index) != nil {
			p.Message = fmt.Sprintf("the function of index %q fails on stored states, so the index answers no queries", index.GetName())
			p.Private = fmt.Sprintf("key %.100q: %s", key, indexes.Table.Get(tx, key).In(index.GetId()).GetError())
			p.NextStep = fmt.Sprintf(`see the keys with "rivven-node indexes verify %s %s"; deploy a function that takes their states, or change or delete them`, f.p.Group.Kind, index.GetName())
			break
		}
	}
	return p
}
