//go:build !unix

package datadir

import "io/fs"

// identify knows no users on these systems, where a new file inherits the rights of its directory.
func identify(fs.FileInfo) (user, group int, hasOtherNames bool) { return 0, 0, false }
