package admin

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fanout"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/api/admin/internal/backend"
	"github.com/hupe1980/rivven-cluster/node/internal/health/diagnose"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Limits of a performance check.
const (
	perfTime      = time.Second // for each of its four measurements, if the time for a request allows it
	perfSyncs     = 500
	perfTrips     = 100
	perfSyncBytes = 4 << 10
	perfWriters   = 64
)

// checkPerformance measures the disk, the connections and the commits one after the other, so that they don't disturb each other.
func (s supportHandlers) checkPerformance(_ http.ResponseWriter, r *http.Request) (*client.Performance, error) {
	if !s.measuring.TryLock() {
		return nil, &client.Error{Code: client.CodeBusy, Message: "this node is being measured already: try again in a few seconds"}
	}
	defer s.measuring.Unlock()
	ctx := r.Context()
	out := client.Performance{Node: s.cfg.Self.ID, Peers: []client.PeerPerformance{}}
	var err error
	if out.Disk, err = s.measureDisk(ctx); err != nil {
		return nil, err
	}
	if out.Peers, err = s.measurePeers(ctx); err != nil {
		return nil, err
	}
	one, _, err := s.measureCommits(ctx, 1)
	if err != nil {
		return nil, err
	}
	out.Commits = latencies(one)
	many, took, err := s.measureCommits(ctx, perfWriters)
	if err != nil {
		return nil, err
	}
	out.CommitsPerSecond = int(float64(len(many)) / took.Seconds())
	out.Problems = diagnose.Performance(&out)
	s.log.Info("performance checked", zap.Strings("problems", out.Problems), zap.String("client", r.RemoteAddr))
	return &out, nil
}

func latencies(times []time.Duration) client.Latencies {
	if len(times) == 0 {
		return client.Latencies{}
	}
	slices.Sort(times)
	n := len(times)
	return client.Latencies{Count: n, MedianMicro: times[n/2].Microseconds(), P99Micro: times[n*99/100].Microseconds(), WorstMicro: times[n-1].Microseconds()}
}

// repeat measures a call until the time or the count is over.
func (s supportHandlers) repeat(ctx context.Context, count int, call func(context.Context) error) ([]time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, min(perfTime, s.cfg.RequestTimeout/8))
	defer cancel()
	var times []time.Duration
	for len(times) < count {
		began := time.Now()
		err := call(ctx)
		switch {
		case ctx.Err() != nil:
			return times, nil
		case err != nil:
			return times, err
		}
		times = append(times, time.Since(began))
	}
	return times, nil
}

// measureDisk writes to a file in the data directory, as the log does.
func (s supportHandlers) measureDisk(ctx context.Context) (client.Latencies, error) {
	if s.cfg.Program.DataDir == "" {
		return client.Latencies{}, nil
	}
	f, err := os.CreateTemp(s.cfg.Program.DataDir, "performance-*.tmp")
	if err != nil {
		return client.Latencies{}, fmt.Errorf("measuring the disk: %w", err)
	}
	block := bytes.Repeat([]byte{1}, perfSyncBytes)
	times, err := s.repeat(ctx, perfSyncs, func(context.Context) error {
		_, err := f.Write(block)
		return errors.Join(err, f.Sync())
	})
	if err = errors.Join(err, f.Close(), os.Remove(f.Name())); err != nil {
		return client.Latencies{}, fmt.Errorf("measuring the disk: %w", err)
	}
	return latencies(times), nil
}

// measurePeers asks the actor of the metadata group on each node for a short answer.
func (s supportHandlers) measurePeers(ctx context.Context) ([]client.PeerPerformance, error) {
	members, err := s.cluster.members(ctx)
	if err != nil {
		return nil, err
	}
	peers := slices.DeleteFunc(members.GetMembers(), func(m *membership.Member) bool { return m.GetNodeId() == s.cfg.Self.ID || !m.Up() })
	out := make([]client.PeerPerformance, len(peers))
	fanout.Wait(len(peers), len(peers), func(i int) error { // a node that doesn't answer has no times
		pid := actor.NewPID(peers[i].GetAddress(), s.cfg.PIDs.Meta.GetId())
		times, err := s.repeat(ctx, perfTrips, func(ctx context.Context) error {
			_, err := live.Ask(ctx, s.cfg.System, pid, &consensus.GetStatus{})
			return err
		})
		out[i] = client.PeerPerformance{Node: peers[i].GetNodeId(), Latencies: latencies(times)}
		return err
	})
	return out, nil
}

// measureCommits commits commands without effect, from so many writers at the same time.
func (s supportHandlers) measureCommits(ctx context.Context, writers int) ([]time.Duration, time.Duration, error) {
	began := time.Now()
	results := make([][]time.Duration, writers)
	failures := fanout.Wait(writers, writers, func(i int) (err error) {
		results[i], err = s.repeat(ctx, 1<<20, func(ctx context.Context) error {
			_, err := backend.Propose[*metadata.Noop](ctx, s.backend, &metadata.Noop{})
			return err
		})
		return err
	})
	return slices.Concat(results...), time.Since(began), cmp.Or(failures...)
}
