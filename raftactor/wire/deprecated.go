package wire

// GetRest is a name of an earlier release.
//
// Deprecated: Use [Step.GetQuiesce].
func (x *Step) GetRest() *Quiesce { return x.GetQuiesce() }

// GetWake is a name of an earlier release.
//
// Deprecated: Use [Step.GetUnquiesce].
func (x *Step) GetWake() bool { return x.GetUnquiesce() }
