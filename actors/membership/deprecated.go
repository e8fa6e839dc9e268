package membership

// Deprecated: Use [Died].
type Failed = Died
