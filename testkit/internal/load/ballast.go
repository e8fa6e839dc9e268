package load

import (
	"fmt"

	"github.com/cespare/xxhash/v2"
)

// Ballast returns a text for the state of a key, which is empty for three keys of four. It makes the other states
// so large that their changes are replicated as patches.
func Ballast(key string) string {
	if xxhash.Sum64String("ballast"+key)%4 != 0 {
		return ""
	}
	return ballast
}

var ballast = func() string {
	var text []byte
	for i := range 300 {
		text = fmt.Appendf(text, " %d", i)
	}
	return string(text)
}()
