package filesystem

// Volume is a mounted file system.
type Volume struct {
	ID         string // the same for all of its directories
	Free, Size int64  // in bytes
	// FewInodes means that hardly any further files can be created. It is false if the file system sets no limit.
	FewInodes bool
}
