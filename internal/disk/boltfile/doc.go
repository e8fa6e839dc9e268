// Package boltfile does for a bbolt file what bbolt leaves to its user: it verifies the pages, and reserves space on disk.
//
// bbolt has no checksums on data pages. A damaged page makes it panic, partly in a goroutine of its own. So the log store reads a file with [Open] before
// bbolt opens it: [Pages.Root] and [Pages.Bucket] visit all elements, and return a [*DamageError] if the structure is damaged.
//
// A file that is too large to be read at each start is read through a [Commit], which verifies each
// page that it returns. Both read a [Page] in the same way, and check its layout.
//
// [Preallocation] extends the file before a transaction begins, so that a commit needs no new blocks, and a full disk is noticed before anything is written.
package boltfile
