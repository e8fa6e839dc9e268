package wipe

import (
	"errors"
	"io/fs"
	"net/url"
	"path"
	"regexp"
	"strconv"
	"strings"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node/internal/start/datadir"
)

// archiveName matches what a reset, a restore or a recovery leaves behind. The names begin with a dot inside a mounted
// directory of snapshots.
var archiveName = regexp.MustCompile(`^\.?(archive-\d{8}T\d{6}Z(-\w+)?|recovery\.(tmp|new))$`)

// unwipedFiles looks in a data directory for what the wipes of the replicas haven't covered. Archives are copies of
// earlier states. Strays are snapshots of durable kinds that are unfinished, or that their replica has overlooked,
// for example because they are unreadable.
func unwipedFiles(dir fs.FS, wiped map[string]*replica) (archives, strays []string, failure error) {
	list := func(folder string) []fs.DirEntry {
		entries, err := fs.ReadDir(dir, folder)
		if !errors.Is(err, fs.ErrNotExist) {
			failure = errors.Join(failure, err)
		}
		return entries
	}
	for _, folder := range []string{".", datadir.Snapshots} {
		for _, e := range list(folder) {
			if archiveName.MatchString(e.Name()) {
				archives = append(archives, path.Join(folder, e.Name()))
			}
		}
	}
	for _, e := range list(datadir.Snapshots) {
		group, _ := url.PathUnescape(e.Name())
		r, folder := wiped[group], path.Join(datadir.Snapshots, e.Name())
		if _, ofKind := partition.ParseGroup(group); !ofKind || !e.IsDir() || r != nil && (r.ignored || r.spared) {
			continue
		}
		for _, file := range list(folder) {
			digits, _, _ := strings.Cut(file.Name(), "-")
			if index, err := strconv.ParseUint(digits, 16, 64); err != nil || r == nil || index < r.index {
				strays = append(strays, path.Join(folder, file.Name()))
			}
		}
	}
	return archives, strays, failure
}
