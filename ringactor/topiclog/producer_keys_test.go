package topiclog_test

import (
	"fmt"
	"testing"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// expectHash checks that the default producers of all running nodes send 60 keys where a hash does.
func (c *cluster) expectHash(name string, hash topiclog.KeyHash) {
	for _, n := range c.Nodes() {
		if !n.Up() {
			continue
		}
		c.must(n.Running().Topics().Ensure(c.ctx, name, topic.Config{Partitions: 1}))
		missed := 0
		for i := range 60 {
			key := fmt.Append(nil, "customer-", i)
			want, err := c.logs(n).ProducerWithHash(name, hash).PartitionFor(key)
			c.must(err)
			if got, err := topiclog.SharedProducer(n.System(), name).PartitionFor(key); got != want || err != nil {
				missed++
			}
		}
		c.check(missed == 0, "in %s, %d of 60 keys miss the partitions of hash %d", name, missed, hash)
	}
}

func TestNewLogKeepsTheKey(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		record := topiclog.Record{Key: []byte("ann"), Data: []byte("tea")}
		c.must(c.logs(c.Node(1)).Producer("orders").Produce(c.ctx, record))
		c.expectRecords("orders", 1<<10, record)
	})
}

func TestNewLogsUseThePartitionsOfJava(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 8})
		c.create("prices", topic.Config{Partitions: 8, Settings: &topic.Settings{"log.compact": "true"}})
		c.expectHash("prices", topiclog.Murmur2)
		c.expectHash("orders", topiclog.Murmur2)
	})
}

func TestKeyHashIsFixedAtCreation(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		create := func(name string, settings topic.Settings) error {
			return c.topics().Create(c.ctx, name, topic.Config{Partitions: 8, Settings: &settings})
		}
		c.expectRefusal(create("orders", topic.Settings{"log.key_hash": "crc32"}), partition.ErrInvalid, "want murmur2 or xxh64")
		c.expectRefusal(create("orders", topic.Settings{"log.key_hash": "murmur2", "log.records": "false"}), partition.ErrInvalid, "needs")
		c.must(create("orders", topic.Settings{"log.key_hash": "xxh64"}))
		c.must(create("plains", topic.Settings{"log.records": "false"}))
		c.must(create("own", nil))
		for _, name := range []string{"orders", "plains", "own"} {
			c.expectHash(name, topiclog.XXH64)
		}
		for _, change := range []topic.SettingsChange{{Set: topic.Settings{"log.key_hash": "murmur2"}}, {Remove: []string{"log.key_hash"}}} {
			c.expectRefusal(c.topics().Update(c.ctx, "orders", topic.Update{Settings: &change}), partition.ErrInvalid, "is fixed")
		}
	})
}

func TestAdoptedDataKeepsItsHash(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		for form, hash := range []topiclog.KeyHash{topiclog.XXH64, topiclog.XXH64, topiclog.XXH64, topiclog.Murmur2, topiclog.Murmur2} {
			name := fmt.Sprint(form, "s")
			cfg := topic.Config{Partitions: 8, Adopt: fmt.Sprintf("000102030405060708f59c1ec04d5e%02x", form)}
			other := cfg
			other.Settings = &topic.Settings{"log.key_hash": map[topiclog.KeyHash]string{topiclog.XXH64: "murmur2", topiclog.Murmur2: "xxh64"}[hash]}
			c.expectRefusal(c.topics().Create(c.ctx, name, other), partition.ErrInvalid, "can't change")
			c.must(c.topics().Create(c.ctx, name, cfg))
			c.expectHash(name, hash)
			d, err := c.topics().Describe(c.ctx, name)
			c.check(err == nil && d.ID == cfg.Adopt, "the id %s has become %s; error %v", cfg.Adopt, d.ID, err)
			c.must(c.topics().Delete(c.ctx, name)) // no node has its data
		}
	})
}
