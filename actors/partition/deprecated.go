package partition

// Refused is a name of an earlier release.
//
// Deprecated: Use [Failed].
type Refused = Failed
