package runner

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit/versus/distance"
)

// distantSuite has a case for each thing that a distance changes.
func distantSuite() Suite {
	timed := func(name string, do func() error) Case {
		return Case{Name: name, Unit: "ms", Measure: Each(func(context.Context, Round) (Sample, error) {
			began := time.Now()
			err := do()
			return Sample{Value: milliseconds(time.Since(began))}, err
		}, "ours")}
	}
	syncsOnlyInWarmUp := func(context.Context, Round) (Sample, error) {
		err := syncInChild()
		return Sample{From: time.Now(), To: time.Now()}, err
	}
	s := twoSystems(
		timed("tcp", func() error { return download("127.0.0.1:0") }),
		timed("near", func() error { return download(distance.Near(":0")) }),
		timed("sync", syncInChild),
		timed("O_SYNC", openWith(os.O_SYNC)),
		timed("O_DSYNC", openWith(dataSync)),
		Case{Name: "warm-up", Measure: Each(syncsOnlyInWarmUp, "ours")},
		Case{Name: "local", LoopbackOnly: true},
	)
	s.Name, s.AtDistance = "far", "all are apart"
	return s
}

// dataSync is O_DSYNC on Linux.
const dataSync = 0o10000

func openWith(flag int) func() error {
	return func() error {
		f, err := os.OpenFile(os.DevNull, os.O_WRONLY|flag, 0)
		f.Close()
		return err
	}
}

// download takes at least two round trips, and more bytes than fit into a packet.
func download(address string) error {
	want := bytes.Repeat([]byte("payload"), 1000)
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	defer listener.Close()
	go func() {
		if c, err := listener.Accept(); err == nil {
			c.Write(want)
			c.Close()
		}
	}()
	c, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		return err
	}
	defer c.Close()
	got, err := io.ReadAll(c)
	if err == nil && !bytes.Equal(got, want) {
		err = fmt.Errorf("the %d bytes that have arrived are wrong", len(got))
	}
	return err
}

// syncInChild lets other programs call fsync and fdatasync, once each.
func syncInChild() error {
	f, err := os.CreateTemp("", "versus-sync-*")
	if err != nil {
		return err
	}
	return errors.Join(exec.Command("sync", f.Name()).Run(), exec.Command("sync", "-d", f.Name()).Run(), f.Close(), os.Remove(f.Name()))
}

// runFar returns the rows by case, and all other output.
func runFar(t *testing.T, flags string, wantCode int) (map[string]Row, string) {
	t.Helper()
	c := exec.Command("ip", "tuntap", "add", "mode", "tun")
	if err := isolate(c); err != nil || os.Geteuid() != 0 {
		t.Skip("a distance needs Linux and root")
	}
	if out, err := c.CombinedOutput(); errors.Is(err, exec.ErrNotFound) && os.Getenv("RIVVEN_REQUIRE_PROGRAMS") != "" {
		t.Fatal(err)
	} else if err != nil {
		t.Skipf("this machine allows no TUN device in a network namespace: %v: %s", err, out)
	}
	var lines, notes bytes.Buffer
	if code := Main(t.Context(), []Suite{distantSuite()}, strings.Fields("far -o json "+flags), &lines, &notes); code != wantCode {
		t.Fatalf("exit code %d, want %d:\n%s", code, wantCode, &notes)
	}
	rows := map[string]Row{}
	for line := range bytes.Lines(lines.Bytes()) {
		var r Row
		if err := json.Unmarshal(line, &r); err != nil || r.Distance == nil {
			t.Fatalf("%s has no distance: %v", line, err)
		}
		rows[r.Case] = r
	}
	return rows, notes.String()
}

// The times are lower bounds, which hold on a machine of any speed.
func TestADistanceDelaysPacketsAndSyncs(t *testing.T) {
	rows, notes := runFar(t, "--distance regions", 1)
	if len(rows) != 5 || !strings.Contains(notes, "O_DSYNC, ours, round 1: open /dev/null: invalid argument") {
		t.Fatalf("only the case O_DSYNC should fail: %v\n%s", rows, notes)
	}
	if r := rows["tcp"]; r.Value < 120 || r.Distance.RoundTripP50 < 60 || r.Distance.Dropped != 0 {
		t.Errorf("two round trips of TCP take %v ms; %v", r.Value, r.Distance)
	}
	if r := rows["sync"]; r.Value < 8 || r.Distance.Syncs != 2*roundsMin || r.Distance.SyncP50 < 4 {
		t.Errorf("two syncs take %v ms; %v", r.Value, r.Distance)
	}
	if d := rows["O_SYNC"].Distance; d.Syncs != roundsMin {
		t.Errorf("opening a file with O_SYNC should count as one sync: %v", d)
	}
	if d := rows["warm-up"].Distance; d.Syncs != 0 {
		t.Errorf("the warm-up was counted: %v", d)
	}
	if !strings.Contains(notes, "fdatasync take 4ms longer") || !strings.Contains(notes, "all are apart") {
		t.Errorf("the head doesn't describe the distance:\n%s", notes)
	}
}

func TestADistanceCanLeaveTheDiskAlone(t *testing.T) {
	rows, notes := runFar(t, "--distance zones --real-disk", 0)
	if d := rows["sync"].Distance; d.Syncs != 0 || !strings.Contains(notes, "syncs are not delayed") {
		t.Errorf("%v\n%s", d, notes)
	}
}

func TestFlagsOfADistance(t *testing.T) {
	suites := []Suite{twoSystems(), distantSuite()}
	for line, want := range map[string]string{
		"far --distance moon":               "want zones, cities or regions",
		"ring --distance zones":             "suite ring can't run at a distance",
		"far --distance zones --case local": "case local can't run at a distance",
		"far --real-disk":                   "--real-disk needs --distance",
	} {
		if _, _, _, err := parse(suites, strings.Fields(line), io.Discard); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: error %v, want %s", line, err, want)
		}
	}
	for flags, want := range map[string]time.Duration{"--quick": 3 * time.Second, "--for 1s": time.Second} {
		s, o, _, err := parse(suites, strings.Fields("far --distance regions "+flags), io.Discard)
		if err != nil || o.For != want || len(s.Cases) != len(suites[1].Cases)-1 {
			t.Errorf("%s: %d cases of %v, want %v and not the case local: %v", flags, len(s.Cases), o.For, want, err)
		}
	}
}
