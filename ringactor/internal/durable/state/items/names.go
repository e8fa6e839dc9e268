package items

import (
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
)

const (
	maxCollectionName = 64
	numberBytes       = 8
)

// validCollection reports whether a collection may have this name. The rules are the same as for the names of kinds.
func validCollection(name string) bool {
	return name != "" && len(name) <= maxCollectionName && !strings.ContainsFunc(name, func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && r != '_' && r != '-'
	})
}

func validName(name string, numbered bool) bool {
	if numbered {
		return len(name) == numberBytes
	}
	return name != "" && len(name) <= MaxName && utf8.ValidString(name)
}

// NameOf encodes a number as the name of an item in a numbered collection. Such names sort in numeric order.
func NameOf(number uint64) string { return make(table.Key, 0, numberBytes).Uint(number).String() }

// NumberOf is the inverse of NameOf.
func NumberOf(name string) uint64 { return table.Uint(name) }

// Text formats the stored name of an item for people. The name of a numbered item becomes a decimal number.
func Text(name string, numbered bool) string {
	if numbered {
		return strconv.FormatUint(NumberOf(name), 10)
	}
	return name
}

// ParseText is the inverse of Text. It reports false if the collection is numbered and text isn't a number.
func ParseText(text string, numbered bool) (name string, ok bool) {
	if !numbered {
		return text, true
	}
	number, err := strconv.ParseUint(text, 10, 64)
	return NameOf(number), err == nil
}
