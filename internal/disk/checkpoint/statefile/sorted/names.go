package sorted

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"sync"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
)

// Stored format: the names of a group's files begin with its stem, which is the group's name or the escaped
// form of that. Every system reads both. Releases up to 0.6 remove files with an escaped stem, so a group gets one
// only where its own name can't work: if that is a device, or the file system confuses it with another group's.

// Name is the name of a file, of the form STEM.NUMBER with a suffix.
type Name struct {
	Stem, Group string
	Number      uint64
}

// ParseName reads a name with a suffix.
func ParseName(name, suffix string) (Name, bool) {
	name, ok := strings.CutSuffix(name, suffix)
	dot := strings.LastIndexByte(name, '.')
	number, err := strconv.ParseUint(name[dot+1:], 10, 64)
	stem := name[:max(dot, 0)]
	return Name{stem, groupOf(stem), number}, ok && dot > 0 && err == nil && number > 0
}

// escape writes the first byte and all capitals as %xx.
func escape(group string) string {
	var b strings.Builder
	for i, c := range []byte(group) {
		if i == 0 || 'A' <= c && c <= 'Z' {
			fmt.Fprintf(&b, "%%%02x", c)
		} else {
			b.WriteByte(c)
		}
	}
	return b.String()
}

func groupOf(stem string) string {
	if group, err := url.PathUnescape(stem); err == nil && escape(group) == stem {
		return group
	}
	return stem
}

// stems holds the stem of each group from its first file until the group is removed.
type stems struct {
	mu      sync.Mutex
	byGroup map[string]string
	users   map[string]int // by stem in lower case: how many groups have it
}

func (s *stems) setLocked(group, stem string) {
	s.byGroup[group] = stem
	s.users[strings.ToLower(stem)]++
}

func (s *stems) release(group string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if stem, has := s.byGroup[group]; has {
		delete(s.byGroup, group)
		stem = strings.ToLower(stem)
		if s.users[stem]--; s.users[stem] == 0 {
			delete(s.users, stem)
		}
	}
}

// KeepStem lets a group go on with the stem of a file that it has. It must be called before the group is used.
func (d *Directory) KeepStem(group, stem string) {
	d.stems.release(group)
	d.stems.mu.Lock()
	defer d.stems.mu.Unlock()
	d.stems.setLocked(group, stem)
}

// Stem returns what the names of a group's files begin with. It chooses that if the group has no files yet.
func (d *Directory) Stem(group string) string {
	s := &d.stems
	s.mu.Lock()
	defer s.mu.Unlock()
	stem, has := s.byGroup[group]
	if has {
		return stem
	}
	stem = group
	if filesystem.IsDevice(group+manifestSuffix) || s.users[strings.ToLower(group)] > 0 && filesystem.IgnoresCase(d.path) {
		stem = escape(group)
	}
	s.setLocked(group, stem)
	return stem
}
