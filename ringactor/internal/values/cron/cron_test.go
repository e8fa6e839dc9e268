package cron

import (
	"archive/zip"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

func TestCronWhenClocksChange(t *testing.T) {
	for _, c := range []struct{ expression, after, want string }{
		{"CRON_TZ=Europe/Berlin 30 2 * * *", "2026-03-28T12:00:00Z", "2026-03-29T03:00:00+02:00"},
		{"CRON_TZ=Europe/Berlin 30 2 * * *", "2026-03-29T01:59:59.999+01:00", "2026-03-29T03:00:00+02:00"},
		{"CRON_TZ=Europe/Berlin 30 2 * * *", "2026-03-29T03:00:00+02:00", "2026-03-30T02:30:00+02:00"},
		{"CRON_TZ=Europe/Berlin 30 2 * * *", "2026-10-24T12:00:00Z", "2026-10-25T02:30:00+02:00"},
		{"CRON_TZ=Europe/Berlin 30 2 * * *", "2026-10-25T02:30:00+02:00", "2026-10-26T02:30:00+01:00"},
		{"CRON_TZ=Europe/Berlin 30 * * * *", "2026-10-25T02:30:00+02:00", "2026-10-25T02:30:00+01:00"},
		{"CRON_TZ=Europe/Berlin 0 0 29 2 *", "2040-12-31T12:00:00Z", "2044-02-29T00:00:00+01:00"},
		{"CRON_TZ=Asia/Beirut 0 9 * * SUN", "2027-03-22T00:00:00Z", "2027-03-28T09:00:00+03:00"},
		{"CRON_TZ=Pacific/Apia 0 9 * * FRI", "2011-12-28T00:00:00Z", "2011-12-31T00:00:00+14:00"},     // That Friday was skipped.
		{"CRON_TZ=America/St_Johns @daily", "2010-11-07T00:00:00-02:30", "2010-11-08T00:00:00-03:30"}, // 00:01 became 23:01.
	} {
		after, _ := time.Parse(time.RFC3339, c.after)
		want, _ := time.Parse(time.RFC3339, c.want)
		if got, err := Next(c.expression, after); err != nil || !got.Equal(want) {
			t.Errorf("%s after %s: got %v, %v, want %s", c.expression, c.after, got.In(want.Location()), err, c.want)
		}
	}
}

func TestCronWithoutZoneFiles(t *testing.T) {
	const hide = `for d in /usr/share/zoneinfo /usr/share/lib/zoneinfo /usr/lib/locale/TZ /etc/zoneinfo; do
		[ ! -d $d ] || mount -t tmpfs none $d || exit; done; exec "$@"`
	without := func(args ...string) ([]byte, error) {
		cmd := exec.Command("unshare", append([]string{"--map-root-user", "--mount", "sh", "-c", hide, "sh"}, args...)...)
		cmd.Env = append(os.Environ(), "ZONEINFO=", "GOROOT="+t.TempDir())
		return cmd.CombinedOutput()
	}
	if out, err := without("true"); err != nil && os.Getenv("RIVVEN_REQUIRE_PROGRAMS") == "" {
		t.Skipf("can't hide the zone files: %v: %s", err, out)
	}
	if out, err := without(os.Args[0], "-test.run=^TestCronWhenClocksChange$"); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// cronCase is an expression with its meaning, for a search that shares nothing with the parser.
type cronCase struct {
	expression     string
	fixed          bool
	minutes, hours []int // nil: all
	day            func(time.Time) bool
}

func (c cronCase) matches(reading time.Time) bool {
	return (c.minutes == nil || slices.Contains(c.minutes, reading.Minute())) &&
		(c.hours == nil || slices.Contains(c.hours, reading.Hour())) && (c.day == nil || c.day(reading))
}

// cronStep divides the offsets of all zones in the years of the test, and the minutes of its expressions.
const cronStep = 15 * time.Minute

// search returns the indices of the readings at which the expression fires. A fixed time fires when
// the clock reaches or passes it for the first time.
func (c cronCase) search(readings []time.Time) (fires []int) {
	highest := readings[0]
	for i, reading := range readings[1:] {
		fire := !c.fixed && c.matches(reading)
		for c.fixed && highest.Before(reading) {
			highest = highest.Add(cronStep)
			fire = fire || c.matches(highest)
		}
		if fire {
			fires = append(fires, i+1)
		}
	}
	return fires
}

func cronCases() []cronCase {
	on := func(days ...time.Weekday) func(time.Time) bool {
		return func(t time.Time) bool { return slices.Contains(days, t.Weekday()) }
	}
	zero, half := []int{0}, []int{30}
	return []cronCase{
		{"@daily", true, zero, zero, nil},
		{"@weekly", true, zero, zero, on(time.Sunday)},
		{"30 2 * * *", true, half, []int{2}, nil},
		{"30 23 * * SAT", true, half, []int{23}, on(time.Saturday)},
		{"0 9 * * SUN", true, zero, []int{9}, on(time.Sunday)},
		{"30 0 * * MON,FRI", true, half, zero, on(time.Monday, time.Friday)},
		{"0,45 1-3 * * SAT,SUN", true, []int{0, 45}, []int{1, 2, 3}, on(time.Saturday, time.Sunday)},
		{"0 1 1,28 * THU", true, zero, []int{1}, func(t time.Time) bool { return t.Day() == 1 || t.Day() == 28 || t.Weekday() == time.Thursday }},
		{"@hourly", false, zero, nil, nil},
		{"*/15 0,2 * * SUN", false, nil, []int{0, 2}, on(time.Sunday)},
		{"30 */6 * * *", false, half, []int{0, 6, 12, 18}, nil},
	}
}

// TestCronInAllZones checks the weeks around each change of the clocks, and around the end of a leap year.
func TestCronInAllZones(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	first, newYear := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC), time.Date(2029, 1, 1, 0, 0, 0, 0, time.UTC)
	changes := 0
	for name, zone := range allZones(t) {
		if await.Quick() && !strings.HasPrefix(name, "Australia/") { // these have the oddest changes
			continue
		}
		compareCron(t, name, zone, newYear.Add(-2*day), newYear.Add(2*day))
		for at := first; at.Before(newYear); at = at.Add(day) {
			if readingOf(at.Add(day), zone).Sub(readingOf(at, zone)) != day {
				compareCron(t, name, zone, at.Add(-3*day), at.Add(8*day))
				changes++
			}
		}
	}
	if changes < await.Scale(20, 400) {
		t.Errorf("the zones have only %d changes", changes)
	}
}

func readingOf(at time.Time, zone *time.Location) time.Time {
	_, offset := at.In(zone).Zone()
	return at.Add(time.Duration(offset) * time.Second)
}

func compareCron(t *testing.T, name string, zone *time.Location, from, to time.Time) {
	var times, readings []time.Time
	for at := from; at.Before(to); at = at.Add(cronStep) {
		times, readings = append(times, at), append(readings, readingOf(at, zone))
	}
	for _, c := range cronCases() {
		calendar, err := parseCron("CRON_TZ=" + name + " " + c.expression)
		if err != nil {
			t.Fatal(err)
		}
		calendar.zone = zone // The system's files may be of another year.
		previous := 0
		for _, i := range c.search(readings) {
			want := times[i].Unix()
			for _, after := range []int64{times[previous].Unix(), times[(previous+i)/2].Unix(), want - 1} {
				if got, _ := calendar.next(after); got != want {
					in := func(at int64) time.Time { return time.Unix(at, 0).In(zone) }
					t.Fatalf("%s in %s after %v: got %v, want %v", c.expression, name, in(after), in(got), in(want))
				}
			}
			previous = i
		}
	}
}

// allZones returns the zones of the Go installation, which are those that programs embed.
func allZones(t *testing.T) map[string]*time.Location {
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}
	archive, err := zip.OpenReader(filepath.Join(strings.TrimSpace(string(root)), "lib", "time", "zoneinfo.zip"))
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	zones := map[string]*time.Location{}
	for _, file := range archive.File {
		data, err := fs.ReadFile(archive, file.Name)
		if err == nil {
			zones[file.Name], err = time.LoadLocationFromTZData(file.Name, data)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return zones
}

func FuzzCron(f *testing.F) {
	for _, expression := range []string{"*/5 9-17 * * MON-FRI", "CRON_TZ=UTC @daily", "TZ=", "TZ=Europe/Berlin * 2 28 3 *", "@every 1s", ", * * * *"} {
		f.Add(expression)
	}
	now := time.UnixMilli(1_800_000_000_123)
	f.Fuzz(func(t *testing.T, expression string) {
		if next, err := Next(expression, now); err == nil && !next.After(now) {
			t.Errorf("%q is next due at %v", expression, next)
		}
	})
}

func TestLastAndCountAgreeWithNext(t *testing.T) {
	for _, expression := range []string{"* * * * *", "CRON_TZ=Europe/Berlin 30 2 * * *", "CRON_TZ=Europe/Berlin */20 2 * * SUN", "@monthly"} {
		first, _ := Next(expression, time.Date(2026, time.March, 1, 0, 0, 0, 0, time.UTC))
		for at, count := first, 1; count <= 250; count++ {
			next, _ := Next(expression, at)
			for _, until := range []time.Time{at, next.Add(-time.Millisecond)} {
				if last, n := Last(expression, first, until), Count(expression, first, until, 1000); !last.Equal(at) || n != count {
					t.Fatalf("%s until %v: %d times up to %v, want %d up to %v", expression, until, n, last, count, at)
				}
			}
			at = next
		}
	}
}
