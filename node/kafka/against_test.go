//go:build long

package kafka_test

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
)

var (
	againstItself = flag.Bool("kafka.itself", false, "TestAgainstKafka compares Kafka with Kafka, which must show no difference")
	firstSeed     = flag.Uint64("kafka.seed", 1, "the first seed of TestAgainstKafka")
	seedCount     = flag.Uint64("kafka.seeds", 10, "the number of seeds of TestAgainstKafka")
)

// A script talks to one server, and needn't check anything: all that it asks is compared with the other server's answers.
// It must not depend on time, so it waits with [side.until] for what Kafka does after its answer.
type script func(*side)

// scripts has the scripts by their names. A file adds its own in init.
var scripts = map[string]script{}

// TestAgainstKafka runs each script on the real Kafka and on a node, first in the newest versions that both offer, and
// then in ever older ones. Any difference fails, unless it is in the table [intended].
func TestAgainstKafka(t *testing.T) {
	await.Long(t)
	c := &comparison{theirs: startKafka(t), isUsed: make([]bool, len(intended)), isCompared: map[[2]int16]bool{}}
	tokenFile := filepath.Join(t.TempDir(), "tokens")
	must(t, os.WriteFile(tokenFile, []byte("admin any any\nread-only limited limited\n"), 0o600))
	alone := startNodes(t, 1, func(cfg *node.Config) {
		cfg.Partitioning.ReplicationFactor = 1
		cfg.Admin.TokenFile = tokenFile
		cfg.LogDefaults = map[string]string{"log.max_age": "7d"}
	})
	must(t, alone.nodes[0].Topics().Delete(alone.ctx, "ready"))
	c.ours = alone.address(0)
	c.agreeOnVersions(t)
	if *againstItself {
		c.ours = c.theirs
	}
	if _, err := c.compare("start", awaitGroups, 0, nil); err != nil {
		t.Fatal(err)
	}

	all := maps.Clone(scripts)
	for seed := *firstSeed; seed < *firstSeed+*seedCount; seed++ {
		all[fmt.Sprint("drawn-records-", seed)] = drawnRecords(seed)
		all[fmt.Sprint("drawn-group-", seed)] = drawnGroup(seed)
		all[fmt.Sprint("drawn-consumers-", seed)] = drawnConsumers(seed)
	}
	var begun atomic.Int64
	t.Cleanup(func() { // it follows the parallel subtests
		if int(begun.Load()) == len(all) && !t.Failed() && !*againstItself {
			c.checkComplete(t)
		}
	})
	for _, name := range slices.Sorted(maps.Keys(all)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			begun.Add(1)
			c.judge(t, name, all[name])
		})
	}
	t.Run("planted", c.findPlanted)
}

// comparison is what all scripts share.
type comparison struct {
	theirs, ours string // addresses
	// versions has what both servers offer.
	versions map[kmsg.Key]versionRange
	runs     atomic.Int64

	mu         sync.Mutex
	isUsed     []bool            // for each entry of intended
	isCompared map[[2]int16]bool // by key and version
}

type versionRange struct{ least, most int16 }

func (c *comparison) agreeOnVersions(t *testing.T) {
	theirs, err := offeredVersions(c.theirs)
	must(t, err)
	var ours map[kmsg.Key]versionRange
	eventually(func() bool {
		ours, err = offeredVersions(c.ours)
		return err == nil
	})
	must(t, err)
	theirs[kmsg.Produce] = versionRange{3, theirs[kmsg.Produce].most} // Kafka lists older versions without serving them
	c.versions = map[kmsg.Key]versionRange{}
	for key, r := range ours {
		c.versions[key] = versionRange{max(r.least, theirs[key].least), min(r.most, theirs[key].most)}
	}
}

// awaitGroups is needed because Kafka creates its topic of offsets on first use.
func awaitGroups(s *side) {
	s.until("groups are served", func() bool {
		s.try(&kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{"any"}})
		return s.try(&kmsg.HeartbeatRequest{Group: "any", MemberID: "any"}).(*kmsg.HeartbeatResponse).ErrorCode == kerr.UnknownMemberID.Code
	})
}

// judge reports each difference only for the newest version that has it.
func (c *comparison) judge(t *testing.T, name string, run script) {
	isReported := map[string]bool{}
	for age, hasOlder := int16(0), true; hasOlder; age++ {
		v, err := c.compare(name, run, age, nil)
		for _, d := range v.differences {
			if !isReported[d.step+d.field] {
				t.Error(d)
			}
			isReported[d.step+d.field] = true
		}
		must(t, err)
		hasOlder = v.hasOlder
	}
}

// A verdict is the outcome of one script in one set of versions.
type verdict struct {
	// differences has those that aren't intended.
	differences []difference
	hasOlder    bool
}

// compare begins again if a server couldn't answer just then, as happens on a busy machine. Other differences count at once.
// plant may change our answers, or be nil.
func (c *comparison) compare(name string, run script, age int16, plant func(kmsg.Response)) (v verdict, err error) {
	const attempts = 3
	for range attempts {
		theirs, ours := c.newSide(c.theirs, age), c.newSide(c.ours, age)
		ours.plant = plant
		var both sync.WaitGroup
		both.Go(func() { theirs.run(run) })
		both.Go(func() { ours.run(run) })
		both.Wait()
		v = verdict{c.unintended(name, theirs, ours), theirs.hasOlder}
		err = nil
		if theirs.failure != nil || ours.failure != nil || len(theirs.steps) != len(ours.steps) {
			err = fmt.Errorf("the script has ended after %d steps on Kafka (%v), and after %d here (%v)", len(theirs.steps), theirs.failure, len(ours.steps), ours.failure)
		}
		isInDoubt := len(v.differences) > 0 && ours.hasRepeated || slices.ContainsFunc(v.differences, difference.isPassing)
		if err == nil && !isInDoubt {
			break
		}
	}
	return v, err
}

func (c *comparison) unintended(name string, theirs, ours *side) (found []difference) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range min(len(theirs.steps), len(ours.steps)) {
		a, b := theirs.steps[i], ours.steps[i]
		at := difference{step: name + ": " + a.label, version: a.version, field: kmsg.NameForKey(a.key)}
		if a.label != b.label {
			return append(found, at.between("this step", b.label))
		}
		c.isCompared[[2]int16{a.key, a.version}] = true
		for _, d := range at.within(a.answer, b.answer) {
			if entry := slices.IndexFunc(intended, d.matches); entry >= 0 && !*againstItself {
				c.isUsed[entry] = true
			} else {
				found = append(found, d)
			}
		}
		if len(found) > 0 && theirs.random != nil { // the states may have parted, and hundreds of steps would differ
			break
		}
	}
	return found
}

func (c *comparison) checkComplete(t *testing.T) {
	for i, entry := range intended {
		if !c.isUsed[i] {
			t.Errorf("this difference is gone, so remove it from the table and from the manual: %+v", entry)
		}
	}
	for key, r := range c.versions {
		for version := r.least; version <= r.most; version++ {
			if !c.isCompared[[2]int16{key.Int16(), version}] {
				t.Errorf("no script asks version %d of %s", version, key.Name())
			}
		}
	}
}

// findPlanted shows that neither the table nor the replacing of ids hides a fault.
func (c *comparison) findPlanted(t *testing.T) {
	for _, planted := range []struct {
		script, field string
		plant         func(kmsg.Response)
	}{
		{"fetch", "HighWatermark", func(answer kmsg.Response) {
			if r, ok := answer.(*kmsg.FetchResponse); ok && len(r.Topics) > 0 {
				r.Topics[0].Partitions[0].HighWatermark--
			}
		}},
		{"static-members", "LeaderID", func(answer kmsg.Response) {
			if r, ok := answer.(*kmsg.JoinGroupResponse); ok && r.SkipAssignment {
				r.LeaderID = "pod-0-" + strings.Repeat("0", 32)
			}
		}},
		{"offsets", "Metadata", func(answer kmsg.Response) {
			if r, ok := answer.(*kmsg.OffsetFetchResponse); ok && len(r.Groups) > 0 && len(r.Groups[0].Topics) > 0 {
				if p := &r.Groups[0].Topics[0].Partitions[0]; *p.Metadata == "" {
					p.Metadata = nil
				}
			}
		}},
	} {
		v, err := c.compare(planted.script, scripts[planted.script], 0, planted.plant)
		if !slices.ContainsFunc(v.differences, func(d difference) bool { return strings.HasSuffix(d.field, planted.field) }) {
			t.Errorf("a wrong %s isn't among the differences %v: %v", planted.field, v.differences, err)
		}
	}
}
