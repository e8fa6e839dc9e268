// Package grains_test compares ordinary actors with the grains of protoactor's cluster.
package grains_test

import (
	"context"
	"flag"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/cluster/clusterproviders/automanaged"
	"github.com/asynkron/protoactor-go/cluster/identitylookup/disthash"
	"github.com/asynkron/protoactor-go/remote"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/process/heapfloor"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit/versus/localnodes"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

var measureFor = flag.Duration("rates", 0, "run TestRates, with this time for each measurement")

const (
	members     = 3
	callers     = 64
	sendsWindow = 100 // a caller sends so many messages, and then waits for the answer to a request
	rateRounds  = 3
)

// contender is a cluster as one of its members uses it.
type contender struct {
	name    string
	system  *actor.ActorSystem
	pid     func(key string) *actor.PID
	request func(key string) (address string, err error)
	arrived chan struct{}
}

// props makes actors that tell their address, and report each BoolValue.
func (c *contender) props() *actor.Props {
	return actor.PropsFromFunc(func(ctx actor.Context) {
		switch ctx.Message().(type) {
		case *emptypb.Empty:
			ctx.Respond(wrapperspb.String(ctx.Self().GetAddress()))
		case *wrapperspb.BoolValue:
			c.arrived <- struct{}{}
		}
	})
}

func addressIn(answer any, err error) (string, error) {
	address, _ := answer.(*wrapperspb.StringValue)
	return address.GetValue(), err
}

func startNodes(t *testing.T, partitions uint32) *contender {
	c := &contender{name: "rivven", arrived: make(chan struct{}, 1)}
	kind := ringactor.PerPartition("each", partitions, c.props())
	configs, err := localnodes.Configs(t.TempDir(), members)
	if err != nil {
		t.Fatal(err)
	}
	for _, cfg := range configs {
		n, err := node.Start(t.Context(), localnodes.NewSystem(), cfg, node.WithKinds(kind), node.WithLogger(zap.NewNop()))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = n.Shutdown(context.Background()) })
		c.system, c.pid = n.System(), kind.PID
		c.request = func(key string) (string, error) {
			return addressIn(ringactor.Request[proto.Message](t.Context(), n, kind, key, &emptypb.Empty{}))
		}
	}
	return c
}

func startGrains(t *testing.T) *contender {
	c := &contender{name: "protoactor", arrived: make(chan struct{}, 1)}
	addresses, err := runner.FreeAddresses("tcp", members)
	if err != nil {
		t.Fatal(err)
	}
	for _, address := range addresses {
		_, text, _ := net.SplitHostPort(address)
		port, _ := strconv.Atoi(text)
		provider := automanaged.NewWithConfig(time.Second, port, addresses...)
		config := cluster.Configure("versus", provider, disthash.New(), remote.Configure("127.0.0.1", 0), cluster.WithKinds(cluster.NewKind("each", c.props())))
		member := cluster.New(localnodes.NewSystem(), config)
		member.StartMember()
		c.system = member.ActorSystem
		c.pid = func(key string) *actor.PID { return member.Get(key, "each") }
		c.request = func(key string) (string, error) { return addressIn(member.Request(key, "each", &emptypb.Empty{})) }
	}
	return c
}

// keys returns those of so many actors that run on the caller's member, or on the others.
func (c *contender) keys(t *testing.T, count uint32, local bool) (keys []string) {
	for i := range count {
		address, err := c.request(ringactor.PartitionKey(i))
		if err != nil {
			t.Fatal(c.name, err)
		}
		if (address == c.system.Address()) == local {
			keys = append(keys, ringactor.PartitionKey(i))
		}
	}
	if len(keys) == 0 {
		t.Skipf("%s has no such actor", c.name)
	}
	return keys
}

// rate returns the messages per second that all callers get through, with so many sends before each request.
func (c *contender) rate(t *testing.T, keys []string, sends int) float64 {
	var all sync.WaitGroup
	var done atomic.Int64
	began := time.Now()
	for caller := range callers {
		all.Go(func() {
			pids := map[string]*actor.PID{}
			for i := caller; time.Since(began) < *measureFor; i++ {
				key := keys[i%len(keys)]
				if pids[key] == nil && sends > 0 {
					pids[key] = c.pid(key)
				}
				for range sends {
					c.system.Root.Send(pids[key], wrapperspb.Int64(1))
				}
				if _, err := c.request(key); err != nil {
					t.Error(c.name, err)
					return
				}
				done.Add(int64(sends + 1))
			}
		})
	}
	all.Wait()
	return float64(done.Load()) / time.Since(began).Seconds()
}

// delay returns the median time in microseconds of one call after the other.
func delay(call func()) float64 {
	var times []float64
	for began := time.Now(); time.Since(began) < *measureFor/4; {
		start := time.Now()
		call()
		times = append(times, time.Since(start).Seconds()*1e6)
	}
	return median(times)
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

// tableRow returns a row of the table in docs/performance.md. Each of our medians is followed by protoactor's.
func tableRow(actors uint32, local bool, figures [2][4][]float64) string {
	row := fmt.Sprintf("| %d | another node |", actors)
	if local {
		row = fmt.Sprintf("| %d | the same node |", actors)
	}
	for i, cell := range []string{" %.0f |", " %.0f |", " %.1f µs |", " %.1f µs |"} {
		row += fmt.Sprintf(cell+cell, median(figures[0][i]), median(figures[1][i]))
	}
	return row
}

// TestRates compares Send and Request with protoactor's cluster. All members are in this process, and talk over loopback.
func TestRates(t *testing.T) {
	if *measureFor == 0 {
		t.Skip("it measures only with -rates")
	}
	heapfloor.Start(0) // as in rivven-node, and for both systems
	grains := startGrains(t)
	for _, count := range []uint32{12, 200} {
		t.Run(fmt.Sprint(count), func(t *testing.T) {
			contenders := []*contender{startNodes(t, count), grains}
			<-time.After(20 * time.Second) // until the members know each other, and the actors are spread
			for _, local := range []bool{true, false} {
				var figures [2][4][]float64
				for range rateRounds {
					for i, c := range contenders {
						keys := c.keys(t, count, local)
						pid := c.pid(keys[0])
						for j, figure := range []float64{
							c.rate(t, keys, sendsWindow),
							c.rate(t, keys, 0),
							delay(func() { c.system.Root.Send(pid, wrapperspb.Bool(true)); <-c.arrived }),
							delay(func() { _, _ = c.request(keys[0]) }),
						} {
							figures[i][j] = append(figures[i][j], figure)
						}
					}
				}
				t.Log(tableRow(count, local, figures))
			}
		})
	}
}
