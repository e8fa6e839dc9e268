//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"testing"
)

// A system call that waits without the runtime's knowledge would stop the next garbage collection, and so the whole process.
func TestAHungJournalStallsNothingElse(t *testing.T) {
	c := newSickCluster(newAppCluster(t, 3))
	c.start(c.members...)
	c.begin()
	patient := &appCluster{ports: c.ports[c.patient.id-1 : c.patient.id], http: c.http}
	askPatient := func(what, route string, amount int64) {
		c.until(what, patience, func(ctx context.Context) error {
			_, err := patient.call(ctx, route, "key", 0, amount)
			return err
		})
	}
	askPatient("a large write makes the journal use io_submit", "page", 10_000)
	askPatient("the disk begins to hang", "hang", 0)
	defer c.patient.kill()
	c.until("another node takes over", patience, func(ctx context.Context) error {
		_, err := c.callFrom(ctx, c.others()[0].id-1, "page", "key", 0, 10_000)
		if err == nil && c.pageLeader() == c.patient {
			return errors.New("the patient still leads")
		}
		return err
	})
	askPatient("the patient collects its garbage", "collect", 0)
	askPatient("the patient passes requests on", "page", 10_000)
	c.sees(c.others()[0], c.patient)

	dead := c.others()[1]
	dead.kill()
	verdict := regexp.MustCompile(fmt.Sprintf(`"member declared dead".*"node":%d\b`, dead.id))
	c.until("the patient notices that a member has died", patience, func(context.Context) error {
		if !verdict.MatchString(c.patient.log.String()) {
			return errors.New("its log doesn't say so")
		}
		return nil
	})
}
