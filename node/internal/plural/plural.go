// Package plural puts counts into messages.
package plural

import "fmt"

// Of returns a count with a noun whose plural ends in s, such as "1 node" and "2 nodes".
func Of[N int | uint32 | int64](n N, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
