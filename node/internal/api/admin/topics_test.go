//go:build long

package admin_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// exchangeWithTopics gets every documented answer of the routes that change or watch a topic.
func exchangeWithTopics(t *testing.T, judge func(operation, base string, r request, want int, code client.Code)) {
	const (
		update, grow, track = "PATCH /v1/topics/{name}", "POST /v1/topics/{name}/partitions", "POST /v1/topics/{name}/track"
		one                 = " /v1/topics/{name}/partitions/{partition}/"
		reassign, elect     = "PUT" + one + "replicas", "POST" + one + "leader"
		unpin, cancel       = "DELETE" + one + "pin", "DELETE" + one + "move"
		watch               = "GET /v1/topics/{name}/watch"
	)
	w := newWorld(t)
	for id := uint64(1); id <= 4; id++ {
		w.setUp(t, &metadata.RegisterNode{Node: &metadata.Node{
			NodeId: id, Replica: id * 10, Address: fmt.Sprintf("node%d:9093", id), Weight: 1, Generation: 2, FeatureLevel: featurelevel.Latest, TopicPatterns: []string{"*"},
		}})
	}
	requestTo := func(operation, name, body string) request {
		method, path, _ := strings.Cut(strings.NewReplacer("{name}", name, "{partition}", "0").Replace(operation), " ")
		return request{method: method, path: path, body: body}
	}
	ask := func(operation, body string, want int, code client.Code) {
		t.Helper()
		before := must(w.machine.Query(&metadata.GetDigest{}))(t)
		judge(operation, w.url, requestTo(operation, "demo", body), want, code)
		if code != "" && !proto.Equal(before, must(w.machine.Query(&metadata.GetDigest{}))(t)) {
			t.Errorf("%s %.80s has changed the metadata", operation, body)
		}
	}
	for _, bad := range [][2]string{
		{update, `{}`}, {update, `{"min_in_sync":4}`}, {update, `{"replication_factor":0,"unclean_election":true}`}, {update, `{"replication_factor":-1}`},
		{grow, `{}`}, {grow, `{"total":100001}`}, {track, `{}`}, {track, `{"sources":[1]}`}, {track, `{"sources":[1,9]}`},
		{reassign, `{}`}, {reassign, `{"nodes":[1,2]}`}, {reassign, `{"nodes":[1,2,2]}`}, {reassign, `{"nodes":[1,2,9]}`},
		{cancel, ""}, {elect, `{"node":9}`}, {elect, `{"accept_loss":"yes"}`},
	} {
		ask(bad[0], bad[1], 400, client.CodeInvalid)
	}
	judge(unpin, w.url, request{method: "DELETE", path: "/v1/topics/demo/partitions/4294967296/pin"}, 400, client.CodeInvalid)
	judge(unpin, w.url, request{method: "DELETE", path: "/v1/topics/demo/partitions/2/pin"}, 404, client.CodeNotFound)
	ask(update, `{"replication_factor":5}`, 409, client.CodeRefused)
	ask(elect, `{"node":4,"accept_loss":true}`, 409, client.CodeRefused)

	for _, good := range [][2]string{
		{update, `{"min_in_sync":2}`}, {grow, `{"total":2}`}, {elect, `{"node":2}`}, {reassign, `{"nodes":[1,2,4]}`}, {cancel, ""}, {unpin, ""}, {track, `{"sources":[1,2]}`},
	} {
		operation, body := good[0], good[1]
		judge(operation, w.url, requestTo(operation, "nil", body), 404, client.CodeNotFound)
		if body != "" {
			ask(operation, strings.Repeat(" ", 500_000), 413, client.CodeTooLarge)
			plain := requestTo(operation, "demo", body)
			plain.header = map[string]string{"Content-Type": "text/plain"}
			judge(operation, w.url, plain, 415, client.CodeMediaType)
		}
		w.on(func(any) any { return &partition.Failed{Code: partition.CodeUnknownOutcome} })
		ask(operation, body, 504, client.CodeUnknownOutcome)
		w.on(nil)
		ask(operation, body, 204, "")
	}
	ask(track, `{"sources":[1,2]}`, 409, client.CodeAlreadyExists)
	ask(track, `{"sources":[`+strings.Repeat("1,", metadata.MaxPartitions-1)+`1]}`, 409, client.CodeAlreadyExists) // not too large
	ask(elect, `{"node":2}`, 409, client.CodeRefused)
	ask(elect, `{"node":2,"accept_loss":true}`, 204, "")
	ask(reassign, `{"nodes":[1,2,4]}`, 204, "")
	w.setUp(t, &metadata.UpdateNode{NodeId: 3, Generation: 2, Drain: new(true)})
	ask(cancel, "", 409, client.CodeRefused)
	ask(reassign, `{"nodes":[1,3,4]}`, 409, client.CodeRefused)
	judge(watch, w.url, requestTo(watch+"?follow=false", "d*", ""), 200, "")
	judge(watch, w.url, requestTo(watch, "d%5B", ""), 400, client.CodeInvalid)
	w.on(func(any) any { return &partition.Failed{Code: partition.CodeNotEnoughNodes} })
	ask(grow, `{"total":3}`, 422, client.CodeNotEnoughNodes)
}

func TestViewerWatchesTopicsButCannotChangeThem(t *testing.T) {
	shop := shoptest.Start(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	viewer := must(client.New(client.Config{Addresses: []string{shop.AdminAddress()}, Token: shoptest.ViewerToken}))(t)
	next, stop := iter.Pull2(viewer.WatchTopics(ctx, "o*", client.TopicWatchOptions{}))
	defer stop()
	expect := func(change error, want string) {
		t.Helper()
		if change != nil {
			t.Fatal(change)
		}
		event, err, _ := next()
		got := string(event.Type)
		if event.Topic != nil {
			got += " " + event.Topic.Name
			for _, p := range event.Topic.Partitions {
				got += fmt.Sprint(" ", p.Partition)
			}
		}
		if err != nil || got != want {
			t.Fatalf("got %q and error %v, want %q", got, err, want)
		}
	}
	expect(nil, "reset")
	expect(nil, "current")
	for _, name := range []string{"unwatched", "orders"} {
		must(shop.Admin.CreateTopic(ctx, client.CreateTopic{Name: name, Partitions: 2, ReplicationFactor: 1}))(t)
	}
	expect(nil, "changed orders 0 1")
	for i, err := range []error{
		viewer.UpdateTopic(ctx, "orders", client.UpdateTopic{UncleanElection: new(true)}), viewer.AddPartitions(ctx, "orders", 3),
		viewer.ReassignPartition(ctx, "orders", 0, []uint64{1}), viewer.UnpinPartition(ctx, "orders", 0), viewer.CancelMove(ctx, "orders", 0),
		viewer.ElectLeader(ctx, "orders", 0, client.ElectLeader{}), viewer.TrackTopic(ctx, "orders", []uint64{1, 1}),
	} {
		if !errors.Is(err, client.CodeForbidden) {
			t.Errorf("change %d: %v", i, err)
		}
	}
	expect(shop.Admin.ReassignPartition(ctx, "orders", 1, []uint64{1}), "changed orders 1")
	expect(shop.Admin.UpdateTopic(ctx, "orders", client.UpdateTopic{UncleanElection: new(true)}), "changed orders")
	expect(shop.Admin.DeleteTopic(ctx, "orders"), "deleted orders")
}
