package points

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
)

// Stored format: the folders of a series, and the time and the optional fields in a name.
const (
	pointsFolder = "/points/"
	dataFolder   = "/data/"
	timeLayout   = "20060102T150405.000Z"
	shortField   = "short"
	skipsField   = "skips"
)

// Name is what the name of a manifest says, so that a listing is enough to choose a point.
type Name struct {
	Ticket uint64
	// Previous is the ticket of the point that this one follows, 0 if there is none.
	Previous uint64
	// Oldest is the lowest ticket that has not expired with this point.
	Oldest uint64
	// Elapsed is at most the time since the first point. It is measured without the wall clock.
	Elapsed time.Duration
	// Time is the wall clock at the beginning of the cut, in milliseconds.
	Time time.Time
	// Token is random. It tells the points of two clusters apart that have the same id.
	Token uint64

	// IsShort says that the point has short logs. Complete is then the ticket of the last point without any, which is kept
	// even if it is below Oldest. It is 0 if there is none, or if an operator has given it up.
	IsShort  bool
	Complete uint64
	// Skips says that the points after Previous were given up for their room. This one may still need their objects.
	Skips bool
}

// Outlived returns the ticket of a point that is kept only because it is the last complete one, or 0.
func (n Name) Outlived() uint64 {
	if n.Complete < n.Oldest {
		return n.Complete
	}
	return 0
}

// String returns the name. It is a stored format, in which names have the order of their tickets.
// Its optional fields are written only at feature level 14.
func (n Name) String() string {
	text := fmt.Sprintf("%012d-%d-%d-%d-%s-%016x", n.Ticket, n.Previous, n.Oldest, n.Elapsed.Milliseconds(), n.Time.UTC().Format(timeLayout), n.Token)
	if n.IsShort {
		text += fmt.Sprint("-", shortField, n.Complete)
	}
	if n.Skips {
		text += "-" + skipsField
	}
	return text
}

// ParseName is the inverse of [Name.String].
func ParseName(text string) (Name, bool) {
	fields := strings.Split(text, "-")
	if len(fields) < 6 {
		return Name{}, false
	}
	// After an error, a field doesn't lead back to its text.
	number := func(i, base, bits int) uint64 {
		n, _ := strconv.ParseUint(fields[i], base, bits)
		return n
	}
	n := Name{Ticket: number(0, 10, 39), Previous: number(1, 10, 39), Oldest: number(2, 10, 39), Token: number(5, 16, 64)}
	n.Elapsed = time.Duration(number(3, 10, 43)) * time.Millisecond
	n.Time, _ = time.Parse(timeLayout, fields[4])
	for _, field := range fields[6:] {
		if complete, ok := strings.CutPrefix(field, shortField); ok {
			n.IsShort = true
			n.Complete, _ = strconv.ParseUint(complete, 10, 39)
		}
		n.Skips = n.Skips || field == skipsField
	}
	return n, n.Complete < n.Ticket && n.Previous < n.Ticket && n.Oldest <= n.Ticket && n.String() == text
}

// objectName is a stored format.
func objectName(ticket, token uint64, number int) string {
	return fmt.Sprintf("%012d-%016x-%06d", ticket, token, number)
}

// ticketOf returns the ticket in the name of an object with data.
func ticketOf(object string) (uint64, bool) {
	var ticket, token uint64
	var number int
	_, err := fmt.Sscanf(object, "%d-%x-%d", &ticket, &token, &number)
	return ticket, err == nil && objectName(ticket, token, number) == object
}

// Point is a manifest in a bucket.
type Point struct {
	Series string
	Name
	Size int64
}

func (p Point) path() string { return p.Series + pointsFolder + p.String() }

// Manifests returns all manifests of a series from a ticket on, in ascending order.
func Manifests(ctx context.Context, b bucket.Bucket, series string, from uint64) ([]Point, error) {
	objects, err := b.List(ctx, series+pointsFolder, fmt.Sprintf("%012d", from))
	var all []Point
	for _, o := range objects {
		if name, ok := ParseName(o.Name); ok {
			all = append(all, Point{series, name, o.Size})
		}
	}
	return all, err
}

// Lineage returns the points among manifests: the last one, and its predecessors that have not expired.
// If somebody has deleted one of them, it continues with the next older manifest.
func Lineage(manifests []Point) (kept []Point) {
	if len(manifests) == 0 {
		return nil
	}
	newest := manifests[len(manifests)-1]
	next := newest.Ticket
	for _, p := range slices.Backward(manifests) {
		if p.Ticket <= next && p.Ticket >= newest.Oldest {
			kept, next = append(kept, p), p.Previous
		}
	}
	slices.Reverse(kept)
	return kept
}

// List returns the points of all series in a bucket. Those of a series follow each other, the oldest
// first, and the series with the latest point comes last.
func List(ctx context.Context, b bucket.Bucket) ([]Point, error) {
	folders, err := b.List(ctx, "", "")
	if err != nil {
		return nil, err
	}
	var all [][]Point
	for _, folder := range folders {
		series, ok := strings.CutSuffix(folder.Name, "/")
		if !ok || series == "lost+found" { // the root of a volume has one that only root may read
			continue
		}
		manifests, err := Manifests(ctx, b, series, 0)
		if err != nil {
			return nil, err
		}
		if len(manifests) > 0 {
			kept := Lineage(manifests)
			if i, found := search(manifests, kept[len(kept)-1].Outlived()); found {
				kept = slices.Insert(kept, 0, manifests[i])
			}
			all = append(all, kept)
		}
	}
	slices.SortStableFunc(all, func(a, b []Point) int { return cmp.Compare(a[len(a)-1].Time.UnixMilli(), b[len(b)-1].Time.UnixMilli()) })
	return slices.Concat(all...), nil
}
