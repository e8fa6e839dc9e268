package protocol

import "bytes"

// Base64Hint returns a hint to append to a "too large" error if more than a quarter of the JSON values is base64.
// Otherwise it returns "".
func Base64Hint(values ...[]byte) string {
	const (
		alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/="
		shortest = 64 // shorter strings are more likely words or ids
	)
	encoded, size := 0, 0
	for _, value := range values {
		size += len(value)
		for part := range bytes.SplitSeq(value, []byte(`"`)) {
			if len(part) >= shortest && len(part) < len(value) && len(part)%4 == 0 && len(bytes.TrimLeft(part, alphabet)) == 0 {
				encoded += len(part)
			}
		}
	}
	if encoded <= size/4 {
		return ""
	}
	return "; a []byte is stored as base64, which makes it a third larger"
}
