package recovery

// continueAfter keeps the generation of the new directory above one that the node has had, whose
// clock may have been ahead. The recovered groups remember that one, and would ignore a lower one.
func (st *staging) continueAfter(generation uint64) error {
	store, can := st.store.(interface{ RaiseGeneration(uint64) error })
	if !can || generation < st.store.Identity().Generation {
		return nil
	}
	return store.RaiseGeneration(generation + 1)
}
