// Package saved opens what the commands read backups from: a file, or a restore point at a destination.
package saved

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/backups/packing"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/internal/text/spelling"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/s3"
)

const outageNoticeEvery = 10 * time.Second

// TimeLayout is RFC 3339 with milliseconds.
const TimeLayout = "2006-01-02T15:04:05.000Z07:00"

// readers is the most extents that are downloaded at a time.
const readers = 16

// Source has the flags that say which backup a command reads.
type Source struct {
	identity keyFiles
	at       string
	point    uint64
	cluster  string
	tempDir  string
}

// keyFiles collects the values of a repeated flag, each of which is one path.
type keyFiles []string

func (f *keyFiles) String() string { return strings.Join(*f, ", ") }
func (*keyFiles) Type() string     { return "string" }

func (f *keyFiles) Set(path string) error {
	*f = append(*f, path)
	return nil
}

// KeyFlag adds the flag for files.
func (s *Source) KeyFlag(c *cobra.Command) {
	c.Flags().Var(&s.identity, "identity", "file with a private key of the backup; can be repeated")
}

// PointFlags adds that flag, and those that choose a restore point.
func (s *Source) PointFlags(c *cobra.Command) {
	s.KeyFlag(c)
	c.Flags().StringVar(&s.at, "at", "", "use the last point that is not after this time, such\nas 2026-12-26T09:00:00Z; default: the newest")
	c.Flags().Uint64Var(&s.point, "point", 0, "use the point with this number")
	c.Flags().StringVar(&s.cluster, "cluster", "", "id of the cluster or its beginning, if the\ndestination has points of several")
}

// ReplayFlags adds all those, and the flag of commands that rebuild states.
func (s *Source) ReplayFlags(c *cobra.Command) {
	s.PointFlags(c)
	c.Flags().StringVar(&s.tempDir, "temp-dir", "", "where partitions are rebuilt; default: the system's\ndirectory for temporary files")
}

// IsDestination reports whether an argument names a bucket or a directory, and not a file.
func IsDestination(argument string) bool {
	info, err := os.Stat(argument)
	return bucket.IsURL(argument) || err == nil && info.IsDir()
}

// OpenBucket opens a destination.
func OpenBucket(destination string) (b bucket.Bucket, err error) {
	if !bucket.IsURL(destination) {
		return bucket.Directory(destination), nil
	}
	if b, err = s3.Open(destination); err != nil {
		return nil, command.Usage("the destination: %w", err)
	}
	return b, nil
}

// WaitingBucket opens a destination for a command that reads much, and so waits for the end of an outage.
func WaitingBucket(program *command.Program, destination string) (bucket.Bucket, error) {
	b, err := OpenBucket(destination)
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	var last time.Time
	return bucket.Patient(b, func(err error, left time.Duration) {
		mu.Lock()
		defer mu.Unlock()
		if program.Output == command.FormatTable && time.Since(last) >= outageNoticeEvery {
			last = time.Now()
			_, _ = fmt.Fprintf(program.Err, "%s; trying again for %v\n", command.Escape(err.Error()), left.Round(time.Second)) // the work goes on without it
		}
	}), nil
}

func (s *Source) keys() (all packing.Keys, _ error) {
	for _, path := range s.identity {
		keys, err := readKeys(path)
		if err != nil {
			return nil, err
		}
		all = append(all, keys...)
	}
	return all, nil
}

func readKeys(path string) (packing.Keys, error) {
	if strings.Contains(strings.ToUpper(path), "AGE-SECRET-KEY-") {
		return nil, command.Usage("--identity takes the path of a file, and not the key itself")
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, command.Usage("--identity: %w", err)
	}
	defer func() { _ = f.Close() }() // it was only read
	keys, err := packing.ReadKeys(f)
	if err != nil {
		return nil, command.Usage("--identity %s: %w", path, err)
	}
	return keys, nil
}

// ReadFile calls read with the backup in a file, which may be compressed and encrypted. Reading fails once ctx has ended.
func (s *Source) ReadFile(ctx context.Context, path string, read func(io.Reader) error) error {
	if s.at != "" || s.point != 0 || s.cluster != "" {
		return command.Usage("--at, --point and --cluster choose among restore points, and %s is no destination", path)
	}
	keys, err := s.keys()
	if err != nil {
		return err
	}
	f, err := os.Open(path) //nolint:gosec // a path of the operator's own
	if err != nil {
		return command.Usage("read the backup: %w", err)
	}
	defer func() { _ = f.Close() }() // it was only read
	defer context.AfterFunc(ctx, func() { _ = f.Close() })()
	in, err := keys.Reader(f)
	if err == nil {
		err = read(in)
	}
	if err != nil && ctx.Err() != nil { // the error would call the backup truncated
		return fmt.Errorf("read the backup: %w", context.Cause(ctx))
	}
	return err
}

// Open reads the manifest of the point that the flags choose.
func (s *Source) Open(ctx context.Context, program *command.Program, destination string) (*Point, error) {
	keys, err := s.keys()
	if err != nil {
		return nil, err
	}
	var at time.Time
	if s.at != "" {
		if at, err = spelling.LocalTime(s.at, time.Now()); err != nil {
			return nil, command.Usage("--at is %.50q, %v", s.at, err)
		}
		if s.point != 0 {
			return nil, command.Usage("give either --at or --point")
		}
	}
	b, err := WaitingBucket(program, destination)
	if err != nil {
		return nil, err
	}
	all, err := points.List(ctx, b)
	if err != nil {
		return nil, err
	}
	chosen, err := s.choose(all, at)
	if err != nil {
		return nil, err
	}
	s.warnOfLosses(ctx, program, b, all, chosen)
	r, err := points.Open(ctx, bucket.Witnessed(b, chosen.Witness), chosen)
	if err != nil {
		return nil, err
	}
	r.Keys, r.Parallel = keys, readers
	return &Point{Reader: r, program: program, tempDir: s.tempDir}, nil
}

// warnOfLosses doesn't refuse the point: its objects may be back, or the command may not need those that are lost.
func (s *Source) warnOfLosses(ctx context.Context, program *command.Program, b bucket.Bucket, all []points.Point, p points.Point) {
	if program.Output == command.FormatJSON {
		return
	}
	broken, _ := points.Marked(ctx, b, p.Series)
	if broken.Has(p.Ticket) {
		_, _ = fmt.Fprintf(program.Err, "warning: the cluster has found point %d broken; \"backup list\" shows the others\n", p.Ticket)
	}
	skipped := broken.Since(p.Ticket + 1)
	if i := slices.IndexFunc(all, func(next points.Point) bool { return next.Series == p.Series && next.Ticket > p.Ticket }); i >= 0 {
		skipped = skipped.Without(skipped.Since(all[i].Span().From)...)
	}
	if s.point == 0 && len(skipped) > 0 {
		_, _ = fmt.Fprintf(program.Err, "warning: the points that followed point %d are lost (%s), so it may be older than you expect\n", p.Ticket, skipped)
	}
}

func notFound(format string, args ...any) error {
	return &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf(format, args...)}
}

func (s *Source) choose(all []points.Point, at time.Time) (points.Point, error) {
	of, err := s.ofCluster(all)
	if err != nil {
		return points.Point{}, err
	}
	for _, p := range slices.Backward(of) {
		if (s.point == 0 || p.Ticket == s.point) && (s.at == "" || !p.Time.After(at)) {
			return p, nil
		}
	}
	if s.point != 0 {
		return points.Point{}, notFound("there is no point %d: the oldest is %d, and the newest %d", s.point, of[0].Ticket, of[len(of)-1].Ticket)
	}
	return points.Point{}, notFound("%s is before the oldest point, which is from %s", s.at, of[0].Time.Format(TimeLayout))
}

// ofCluster doesn't guess among clusters, because the one with the latest point may be a test.
func (s *Source) ofCluster(all []points.Point) ([]points.Point, error) {
	exact := slices.ContainsFunc(all, func(p points.Point) bool { return p.Series == s.cluster })
	of := slices.DeleteFunc(slices.Clone(all), func(p points.Point) bool {
		return !strings.HasPrefix(p.Series, s.cluster) || exact && p.Series != s.cluster
	})
	switch {
	case len(all) == 0:
		return nil, notFound("the destination has no restore point")
	case len(of) == 0:
		return nil, notFound("the destination has no restore point of a cluster %.70q: see \"backup list\"", s.cluster)
	case of[0].Series == of[len(of)-1].Series:
		return of, nil
	}
	err := errors.New("the destination has points of several clusters: choose one with --cluster")
	for i, p := range of {
		if i == len(of)-1 || of[i+1].Series != p.Series {
			err = fmt.Errorf("%w\n  %s, with points up to %s", err, p.Series, p.Time.Format(TimeLayout))
		}
	}
	return nil, command.Usage("%w", err)
}
