package wire

// Deprecated: Use [Step.GetQuiesce].
func (x *Step) GetRest() *Quiesce { return x.GetQuiesce() }

// Deprecated: Use [Step.GetUnquiesce].
func (x *Step) GetWake() bool { return x.GetUnquiesce() }
