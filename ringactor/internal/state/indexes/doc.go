// Package indexes maintains what a durable partition derives from its keys: their entries in the app's indexes, and the
// stamps by which they expire.
//
// The partition's [Catalog] says what is derived, and not the program of its leader. That is why all
// leaders keep the same promise, whichever program they run: for each index in the catalog, a key that
// the index's walk has passed has either the entries of its present state, or a mark.
package indexes
