package membership

// Failed is a name of an earlier release.
//
// Deprecated: Use [Died].
type Failed = Died
