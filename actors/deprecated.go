package actors

import (
	"encoding/hex"
	"fmt"
)

// PeerVerdict is a name of an earlier release.
//
// Deprecated: Use [PeerLiveness].
type PeerVerdict = PeerLiveness

// ParseID reads what [ID.String] returns. Errors: *[InvalidIDError].
//
// Deprecated: Use [hex.DecodeString].
func ParseID(s string) (ID, error) {
	b, err := hex.DecodeString(s)
	if err != nil || len(b) != len(ID{}) {
		return ID{}, &InvalidIDError{Text: s}
	}
	return ID(b), nil
}

// InvalidIDError is a name of an earlier release.
//
// Deprecated: Only [ParseID] returns it.
type InvalidIDError struct{ Text string }

func (e *InvalidIDError) Error() string {
	return fmt.Sprintf("invalid id %.64q: want 32 hexadecimal digits", e.Text)
}
