package main

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// patternToken is an escaped character, a class of characters, the beginning of a group with flags, or any other character.
var patternToken = regexp.MustCompile(`\\.|\[(\\.|[^\]])*\]|\(\?|.`)

// checkAlternatives returns an error unless a pattern, and each alternative in it, selects one of the names. Otherwise a
// test that is renamed would drop out of its step unnoticed, as long as the rest of the pattern still matched something.
func checkAlternatives(pattern string, names []string) error {
	if _, err := regexp.Compile(pattern); err != nil {
		return err
	}
	capturing, alternatives, err := captureAlternatives(pattern)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(names, capturing.MatchString) {
		return fmt.Errorf("%s selects no test", pattern)
	}
	used := make([]bool, len(alternatives))
	for _, name := range names {
		groups := capturing.FindStringSubmatchIndex(name)
		for i := range used {
			if groups != nil && groups[2*(i+1)] >= 0 {
				used[i] = true
			}
		}
	}
	var unused []string
	for i, alternative := range alternatives {
		if !used[i] {
			unused = append(unused, alternative)
		}
	}
	if len(unused) > 0 {
		return fmt.Errorf("the alternatives %q select no test: correct or remove them", unused)
	}
	return nil
}

// captureAlternatives rewrites a valid pattern so that its groups are exactly its alternatives, and returns their texts.
// It works on the text, because regexp/syntax merges alternatives that begin alike.
func captureAlternatives(pattern string) (_ *regexp.Regexp, alternatives []string, _ error) {
	var rewritten strings.Builder
	var open []int // indexes of alternatives, the innermost last
	begin := func(prefix string) {
		rewritten.WriteString(prefix + "(")
		open = append(open, len(alternatives))
		alternatives = append(alternatives, "")
	}
	begin("")
	for _, token := range patternToken.FindAllString(pattern, -1) {
		if token == "|" || token == ")" {
			rewritten.WriteString(")")
			open = open[:len(open)-1]
		}
		for _, i := range open {
			alternatives[i] += token
		}
		switch token {
		case "(?":
			return nil, nil, errors.New("a pattern with (? can't be checked: use plain groups")
		case "(":
			begin("(?:")
		case "|":
			begin("|")
		default:
			rewritten.WriteString(token)
		}
	}
	capturing, err := regexp.Compile(rewritten.String() + ")")
	return capturing, alternatives, err
}
