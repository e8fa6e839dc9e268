package partition

// Deprecated: Use [Failed].
type Refused = Failed
