// Package pattern checks the regular expressions with which clients select topics and transactional ids.
package pattern

import (
	"fmt"
	"regexp/syntax"
)

// maxBytes limits the text of a pattern, and maxSteps its size once all counted repetitions are written out.
// Go's matcher never backtracks, so a name costs at most its length times those steps.
const maxBytes, maxSteps = 4096, 2000

// Parse checks a client's pattern, which has RE2's syntax, as on Kafka. It returns an expression that matches only whole names.
func Parse(pattern string) (string, error) {
	if len(pattern) > maxBytes {
		return "", fmt.Errorf("the pattern has %d bytes, and the limit is %d", len(pattern), maxBytes)
	}
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return "", err
	}
	if steps := stepsOf(parsed); steps > maxSteps {
		return "", fmt.Errorf("the pattern takes %d steps for each character, and the limit is %d: use fewer alternatives, or * instead of counts", steps, maxSteps)
	}
	// The parsed form is wrapped, because the text may end within \Q, which would swallow the closing bracket.
	return "^(?:" + parsed.String() + ")$", nil
}

// stepsOf counts the nodes and characters of an expression. The parser has limited the product of nested counts to 1,000.
func stepsOf(e *syntax.Regexp) int {
	steps := 1
	if e.Op == syntax.OpLiteral {
		steps = len(e.Rune)
	}
	for _, inner := range e.Sub {
		steps += stepsOf(inner)
	}
	if e.Op == syntax.OpRepeat {
		steps *= max(e.Min, e.Max, 1)
	}
	return steps
}
