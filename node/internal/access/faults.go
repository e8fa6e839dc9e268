package access

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// maxNamedLines limits how many wrong lines an error names.
const maxNamedLines = 10

// WrongLines is the error for a token file whose other lines count. It has the first fault of each line, by the line's
// number. A fault may quote a word of the file.
type WrongLines map[int]error

func (w WrongLines) note(line int, fault error) {
	if w[line] == nil {
		w[line] = fault
	}
}

func (w WrongLines) Error() string {
	return w.list("; ", func(line int) string { return fmt.Sprintf("line %d: %v", line, w[line]) })
}

// Numbers returns a text such as "2, 7", which anybody may read.
func (w WrongLines) Numbers() string { return w.list(", ", strconv.Itoa) }

func (w WrongLines) list(separator string, describe func(line int) string) string {
	var texts []string
	for i, line := range slices.Sorted(maps.Keys(w)) {
		if i == maxNamedLines {
			texts = append(texts, fmt.Sprintf("and %d more", len(w)-i))
			break
		}
		texts = append(texts, describe(line))
	}
	return strings.Join(texts, separator)
}

// Unwrap lets errors.Is find a missing file of CAs.
func (w WrongLines) Unwrap() []error { return slices.Collect(maps.Values(w)) }
