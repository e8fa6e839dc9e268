package recovery

// Founded is a name of an earlier release.
//
// Deprecated: Use [NewCluster].
type Founded = NewCluster

// Head is a name of an earlier release.
//
// Deprecated: Use [Header].
type Head = Header

// GroupHead is a name of an earlier release.
//
// Deprecated: Use [GroupHeader].
type GroupHead = GroupHeader

// ErrPending is a name of an earlier release.
//
// Deprecated: Use [ErrInterrupted].
var ErrPending = ErrInterrupted

// Pending is a name of an earlier release.
//
// Deprecated: Use [CheckInterrupted].
func Pending(dir string) error { return CheckInterrupted(dir) }

// Behind is a name of an earlier release.
//
// Deprecated: Use [Plan.CheckMostComplete].
func (p *Plan) Behind(other *Plan) error { return p.CheckMostComplete(other) }

// Head is a name of an earlier release.
//
// Deprecated: Use [Reader.Header].
func (r *Reader) Head() Header { return r.Header() }
