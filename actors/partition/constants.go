package partition

// The values of [Code].
const (
	CodeUnspecified    = Code_CODE_UNSPECIFIED
	CodeNoLeader       = Code_CODE_NO_LEADER
	CodeInvalid        = Code_CODE_INVALID
	CodeAlreadyExists  = Code_CODE_ALREADY_EXISTS
	CodeNotFound       = Code_CODE_NOT_FOUND
	CodeNotEnoughNodes = Code_CODE_NOT_ENOUGH_NODES
	CodeUnknownOutcome = Code_CODE_UNKNOWN_OUTCOME
	CodeBusy           = Code_CODE_BUSY
	CodeUnavailable    = Code_CODE_UNAVAILABLE
	CodeRefused        = Code_CODE_REFUSED
	CodeTooLarge       = Code_CODE_TOO_LARGE
	CodePanicked       = Code_CODE_PANICKED
	CodeRejected       = Code_CODE_REJECTED

	CodeRequestIDReused = Code_CODE_REQUEST_ID_REUSED
)
