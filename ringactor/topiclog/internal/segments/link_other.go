//go:build !unix

package segments

import "os"

// isUnlinked has nothing to find, because Windows doesn't delete a file that we have open.
func isUnlinked(*os.File) bool { return false }
