package recovery

// Deprecated: Use [NewCluster].
type Founded = NewCluster

// Deprecated: Use [Header].
type Head = Header

// Deprecated: Use [GroupHeader].
type GroupHead = GroupHeader

// Deprecated: Use [ErrInterrupted].
var ErrPending = ErrInterrupted

// Deprecated: Use [CheckInterrupted].
func Pending(dir string) error { return CheckInterrupted(dir) }

// Deprecated: Use [Plan.CheckMostComplete].
func (p *Plan) Behind(other *Plan) error { return p.CheckMostComplete(other) }

// Deprecated: Use [Reader.Header].
func (r *Reader) Head() Header { return r.Header() }
