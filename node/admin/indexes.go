package admin

func (in inspection) listIndexes() (any, error) {
	return in.kind.Indexes(in.Context())
}

func (in inspection) listEntries() (any, error) {
	return in.kind.Query(in.PathValue("index"), in.Values, in.descending).Entries(in.Context(), in.limit)
}

func (in inspection) countEntries() (any, error) {
	return in.kind.Query(in.PathValue("index"), in.Values, false).Count(in.Context())
}

func (in inspection) verifyIndex() (any, error) {
	return in.kind.VerifyIndex(in.Context(), in.PathValue("index"), in.Get("after"))
}

func (in inspection) rebuildIndex() (any, error) {
	return nil, in.kind.RebuildIndex(in.Context(), in.PathValue("index"))
}

func (in inspection) getOwner() (any, error) {
	return in.kind.Owner(in.Context(), in.PathValue("index"), in.Get("value"))
}

func (in inspection) listDuplicates() (any, error) {
	return in.kind.Duplicates(in.Context(), in.PathValue("index"), in.Get("after"), in.limit)
}

func (in inspection) verifyUnique() (any, error) {
	return in.kind.CheckUnique(in.Context(), in.PathValue("index"), false, in.Get("after"))
}

func (in inspection) dropUnique() (any, error) {
	return nil, in.kind.RetireUnique(in.Context(), in.PathValue("index"))
}
