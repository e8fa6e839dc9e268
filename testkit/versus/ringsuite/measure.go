package ringsuite

import (
	"context"
	"fmt"
	"runtime"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

func keys(count int) []string {
	list := make([]string, count)
	for i := range list {
		list[i] = fmt.Sprintf("key-%d", i)
	}
	return list
}

// each measures the processor time of one call of do, which is called with different keys until the round is over.
func each(nodes int, unit time.Duration, do func(h hasher, key string)) runner.Measure {
	return func(ctx context.Context, r runner.Round) (runner.Sample, error) {
		h, err := build(r.System, nodes)
		if err != nil {
			return runner.Sample{}, err
		}
		list := keys(1 << 14)
		calls, start := 0, runner.OwnCPU()
		for end := time.Now().Add(r.For); time.Now().Before(end) && ctx.Err() == nil; calls += len(list) {
			for _, key := range list {
				do(h, key)
			}
		}
		return runner.Sample{Value: float64(runner.OwnCPU()-start) / float64(unit) / float64(calls)}, ctx.Err()
	}
}

func lookup(nodes int) runner.Measure {
	return each(nodes, time.Nanosecond, func(h hasher, key string) { h.owner(key) })
}

func replicas3(nodes int) runner.Measure {
	return each(nodes, time.Nanosecond, func(h hasher, key string) { h.three(key) })
}

// with returns a measurement that needs a ring only.
func with(nodes int, value func(system string, h hasher) (float64, error)) runner.Measure {
	return func(ctx context.Context, r runner.Round) (runner.Sample, error) {
		h, err := build(r.System, nodes)
		if err != nil {
			return runner.Sample{}, err
		}
		v, err := value(r.System, h)
		return runner.Sample{Value: v}, err
	}
}

func allocations(nodes int) runner.Measure {
	return with(nodes, func(_ string, h hasher) (float64, error) {
		list := keys(10_000)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for _, key := range list {
			h.owner(key)
		}
		runtime.ReadMemStats(&after)
		return float64(after.Mallocs-before.Mallocs) / float64(len(list)), nil
	})
}

func addNode(nodes int) runner.Measure {
	return with(nodes, func(_ string, h hasher) (float64, error) {
		const added = 10
		start := runner.OwnCPU()
		for i := range added {
			if err := h.add(nodeName(nodes + i)); err != nil {
				return 0, err
			}
		}
		return float64(runner.OwnCPU()-start) / float64(time.Microsecond) / added, nil
	})
}

func memory(nodes int) runner.Measure {
	return func(_ context.Context, r runner.Round) (runner.Sample, error) {
		var before, after runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&before)
		h, err := build(r.System, nodes)
		runtime.GC()
		runtime.ReadMemStats(&after)
		runtime.KeepAlive(h)
		return runner.Sample{Value: (float64(after.HeapAlloc) - float64(before.HeapAlloc)) / 1024}, err
	}
}

func peak(nodes int) runner.Measure {
	return with(nodes, func(_ string, h hasher) (float64, error) {
		list := keys(200_000)
		owned := map[string]int{}
		most := 0
		for _, key := range list {
			owner := h.owner(key)
			owned[owner]++
			most = max(most, owned[owner])
		}
		return float64(most) * float64(nodes) / float64(len(list)), nil
	})
}

func moved(nodes int, add bool) runner.Measure {
	return with(nodes, func(_ string, h hasher) (float64, error) {
		list := keys(200_000)
		before := make([]string, len(list))
		for i, key := range list {
			before[i] = h.owner(key)
		}
		after := nodes + 1
		change, node := h.add, nodeName(nodes)
		if !add {
			after, change, node = nodes, h.remove, nodeName(nodes/2)
		}
		if err := change(node); err != nil {
			return 0, err
		}
		changed := 0
		for i, key := range list {
			if h.owner(key) != before[i] {
				changed++
			}
		}
		return float64(changed) * float64(after) / float64(len(list)), nil
	})
}
