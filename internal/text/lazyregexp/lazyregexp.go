// Package lazyregexp compiles a package's regular expressions when they are first used.
//
// It is for those with counted repeats or Unicode classes. Each takes up to a millisecond to compile, and every command
// would otherwise pay for all of them before it begins.
package lazyregexp

import (
	"regexp"
	"sync"
)

// New returns a function that compiles the expression once, and panics if it is wrong.
func New(expression string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
}
