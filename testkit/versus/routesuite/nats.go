package routesuite

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"path/filepath"
	"strconv"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

func describeNATS() runner.System {
	return runner.System{Name: natsSystem, Modules: []string{"github.com/nats-io/nats-server/v2", "github.com/nats-io/nats.go"},
		Settings: "JetStream embedded in each server, with a connection inside the process; one put, without a read, " +
			"to a bucket on files with 3 replicas and a history of 1; SyncAlways; no TLS"}
}

// startNATS starts a server of the cluster, and serves puts to a bucket over HTTP.
func startNATS(ctx context.Context, j job) error {
	own, err := netip.ParseAddrPort(j.Members[j.Number])
	if err != nil {
		return err
	}
	name := fmt.Sprintf("nats%d", j.Number)
	options := &server.Options{
		ServerName: name, Host: own.Addr().String(), Port: server.RANDOM_PORT, NoLog: true, NoSigs: true,
		JetStream: true, StoreDir: filepath.Join(j.Dir, name), SyncAlways: true,
		Cluster: server.ClusterOpts{Name: "versus", Host: own.Addr().String(), Port: int(own.Port())},
	}
	for _, member := range j.Members {
		options.Routes = append(options.Routes, &url.URL{Scheme: "nats", Host: member})
	}
	s, err := server.NewServer(options)
	if err != nil {
		return err
	}
	s.Start()
	if !s.ReadyForConnections(startTimeout) {
		return fmt.Errorf("%s takes no connections after %v", name, startTimeout)
	}
	bucket, err := openBucket(ctx, s)
	if err != nil {
		return err
	}
	routes := http.NewServeMux()
	routes.HandleFunc("POST /number/{key}/add", func(w http.ResponseWriter, r *http.Request) {
		value, err := io.ReadAll(r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		revision, err := bucket.Put(r.Context(), r.PathValue("key"), value)
		if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(strconv.AppendUint(nil, revision, 10)) // the client reports it
	})
	j.serve(&http.Server{Handler: routes})
	return nil
}

// openBucket creates the bucket, and waits until it has all its replicas and keeps its leader.
func openBucket(ctx context.Context, s *server.Server) (bucket jetstream.KeyValue, err error) {
	connection, err := nats.Connect("", nats.InProcessServer(s))
	if err != nil {
		return nil, err
	}
	streams, err := jetstream.New(connection)
	if err != nil {
		return nil, err
	}
	err = awaitLeaders(ctx, func() ([]string, error) {
		ctx, cancel := context.WithTimeout(ctx, time.Second) // nobody answers during an election
		defer cancel()
		if bucket == nil {
			created, err := streams.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "numbers", Replicas: servers, Storage: jetstream.FileStorage})
			if err != nil {
				return nil, err
			}
			bucket = created
		}
		stream, err := streams.Stream(ctx, "KV_numbers")
		if err != nil {
			return nil, err
		}
		cluster := stream.CachedInfo().Cluster
		if cluster == nil || cluster.Leader == "" || len(cluster.Replicas) < servers-1 {
			return nil, fmt.Errorf("the bucket waits for replicas: %+v", cluster)
		}
		return []string{cluster.Leader}, nil
	})
	return bucket, err
}
