package logcopy

import (
	"errors"
	"fmt"
	"math"
	"path"
	"slices"
	"strconv"

	"github.com/hupe1980/rivven-cluster/internal/text/lazyregexp"
)

// Selection says which logs a restore writes. The zero value selects all.
type Selection struct{ only, without []pattern }

// pattern matches a range of the partitions of some topics.
type pattern struct {
	text, topics string
	first, last  uint64
}

var patternSyntax = lazyregexp.New(`^([\w.*-]{1,249})(?:/(\d{1,9})(?:-(\d{1,9}))?)?$`)

// Select returns the logs that match any pattern of only, or all if there is none, except for those of without.
// A pattern is a topic's name in which "*" stands for any text. It may end with partitions, as in "/3" or "/0-99".
func Select(only, without []string) (s Selection, err error) {
	if s.only, err = parsePatterns(only); err != nil {
		return s, err
	}
	s.without, err = parsePatterns(without)
	return s, err
}

func parsePatterns(texts []string) (all []pattern, _ error) {
	for _, text := range texts {
		parts := patternSyntax().FindStringSubmatch(text)
		if parts == nil {
			return nil, fmt.Errorf("the pattern of logs is %.80q, want one such as orders, 'shop.*', orders/3 or orders/0-99", text)
		}
		p := pattern{text: text, topics: parts[1], last: math.MaxUint32}
		if first, err := strconv.ParseUint(parts[2], 10, 32); err == nil {
			p.first, p.last = first, first
		}
		if last, err := strconv.ParseUint(parts[3], 10, 32); err == nil {
			p.last = last
		}
		if p.last < p.first {
			return nil, fmt.Errorf("the pattern of logs is %q, want the lower partition first", text)
		}
		all = append(all, p)
	}
	return all, nil
}

func (p pattern) matches(k Key) bool {
	isTopic, _ := path.Match(p.topics, k.Topic) // the syntax allows no malformed pattern
	return isTopic && p.first <= uint64(k.Partition) && uint64(k.Partition) <= p.last
}

// Wants reports whether a log is selected.
func (s Selection) Wants(k Key) bool {
	matches := func(p pattern) bool { return p.matches(k) }
	return (len(s.only) == 0 || slices.ContainsFunc(s.only, matches)) && !slices.ContainsFunc(s.without, matches)
}

// checkAgainst refuses patterns that are probably mistyped. Leaving out all logs is allowed for any backup.
func (s Selection) checkAgainst(logs []Log) error {
	for _, p := range slices.Concat(s.only, s.without) {
		if p.text != "*" && !slices.ContainsFunc(logs, func(l Log) bool { return p.matches(l.Key) }) {
			return fmt.Errorf("the backup has no log that matches %q: \"backup verify\" and \"backup inspect\" list its topics", p.text)
		}
	}
	if len(s.only) > 0 && !slices.ContainsFunc(logs, func(l Log) bool { return s.Wants(l.Key) }) {
		return errors.New("the patterns leave no log of the backup to restore")
	}
	return nil
}
