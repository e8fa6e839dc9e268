package admin

import (
	"github.com/hupe1980/rivven-cluster/internal/web/adminwire"
	"github.com/hupe1980/rivven-cluster/node/client"
)

func (in inspection) listIndexes() (*client.Indexes, error) {
	return in.kind.Indexes(in.Context())
}

func (in inspection) listEntries() (*client.IndexEntries, error) {
	return in.kind.Query(in.PathValue("index"), in.Values, in.descending).Entries(in.Context(), in.limit)
}

func (in inspection) countEntries() (*adminwire.IndexCount, error) {
	return in.kind.Query(in.PathValue("index"), in.Values, false).Count(in.Context())
}

func (in inspection) verifyIndex() (*client.IndexVerified, error) {
	return in.kind.VerifyIndex(in.Context(), in.PathValue("index"), in.Get("after"))
}

func (in inspection) rebuildIndex() (none, error) {
	return nil, inSteps(in.kind.RebuildIndex(in.Context(), in.PathValue("index")))
}

func (in inspection) getOwner() (*adminwire.Owner, error) {
	return in.kind.Owner(in.Context(), in.PathValue("index"), in.Get("value"))
}

func (in inspection) listDuplicates() (*client.Duplicates, error) {
	return in.kind.Duplicates(in.Context(), in.PathValue("index"), in.Get("after"), in.limit)
}

func (in inspection) verifyUnique() (*client.UniqueCheck, error) {
	return in.kind.CheckUnique(in.Context(), in.PathValue("index"), false, in.Get("after"))
}

func (in inspection) dropUnique() (none, error) {
	return nil, inSteps(in.kind.RetireUnique(in.Context(), in.PathValue("index")))
}
