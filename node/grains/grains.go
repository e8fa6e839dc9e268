// Package grains runs an app that was written for protoactor's cluster, with its generated grains and clients. Only the
// app's main changes:
//
//	app := grains.New(cluster.WithKinds(hello.NewHelloKind(newGreeter, 0)))
//	n, err := node.Start(ctx, system, cfg, node.WithKinds(app.Kinds()...))
//	reply, err := hello.GetHelloGrainClient(app.Cluster(n), "lobby").SayHello(request)
//
// Grains become actors of [ringactor.Actors]. Requests with their options, publishers and subscribers, the member list and
// ClusterTopology events work. Gossip doesn't: its methods log [ErrNoGossip], and return it if they can.
//
// The package links gRPC, because protoactor's package cluster does. It opens no port.
package grains

import (
	"maps"
	"slices"
	"sync"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/extensions"
	"github.com/asynkron/protoactor-go/remote"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/node/grains/internal/private"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
)

// App is the configuration of a protoactor cluster. One App can run on several nodes of a process, but a node runs only
// one. Safe for concurrent use.
type App struct {
	options []cluster.ConfigOption
	mu      sync.Mutex // makes the member of each actor system once
}

// New takes the options of cluster.Configure. It uses cluster.WithKinds, WithRequestTimeout and WithRequestLog, and ignores
// those for gossip, heartbeats and placement. The default timeout of a request is 10 s.
func New(options ...cluster.ConfigOption) *App { return &App{options: slices.Clone(options)} }

// Kinds returns the kinds to register on the nodes that run grains: one for each of cluster.WithKinds, and two for publish
// and subscribe. The options apply to the former. As in protoactor, a grain deactivates only by its own timeout, unless you
// pass [ringactor.IdleTimeout].
func (a *App) Kinds(options ...ringactor.KindOption) []ringactor.Kind {
	var kinds []ringactor.Kind
	configured := a.configure().Kinds
	for _, name := range slices.Sorted(maps.Keys(configured)) {
		if name != cluster.TopicActorKind { // an app's own has another store, and ours needs none
			props := configured[name].Props.Clone(actors.Outermost(a.aroundGrain))
			kinds = append(kinds, ringactor.Actors(name, props, ringactor.IdleTimeout(-1)).With(options...))
		}
	}
	return append(kinds, a.topicKind(), subscriptionKind())
}

// Cluster returns what generated clients take, and what ctx.Cluster() returns to the grains on that node. The node needn't
// have registered [App.Kinds]. Call it when the node is ready, in place of StartMember or StartClient.
//
// Its Shutdown stops the node gracefully, whatever the argument.
func (a *App) Cluster(n ringactor.Node) *cluster.Cluster { return a.memberOf(n.System()).cluster }

func (a *App) configure() *cluster.Config {
	// A new kind waits up to 7 s for enough nodes, which is longer than protoactor's default timeout.
	options := append([]cluster.ConfigOption{cluster.WithRequestTimeout(router.DefaultTimeout)}, a.options...)
	return cluster.Configure("rivven", provider{}, lookup{}, remote.Configure("", 0), options...)
}

// member is protoactor's cluster on one actor system.
type member struct {
	system  *actor.ActorSystem
	cluster *cluster.Cluster
	// id tells this system from the earlier and later ones at its address.
	id       string
	topology *topology

	mu     sync.Mutex
	grains map[string]*grain // the active ones, by the id of their PID
}

var memberExtension = extensions.NextExtensionID()

// ExtensionID makes the member an extension of its actor system, so that it lives no longer than that.
func (*member) ExtensionID() extensions.ExtensionID { return memberExtension }

func (a *App) memberOf(system *actor.ActorSystem) *member {
	a.mu.Lock()
	defer a.mu.Unlock()
	if m, ok := system.Extensions.Get(memberExtension).(*member); ok {
		return m
	}
	m := &member{system: system, id: actors.EnvOf(system.Root).NewID().String(), grains: map[string]*grain{}}
	config := a.configure()
	config.ClusterContextProducer = func(*cluster.Cluster) cluster.Context { return newCalls(m, actor.NewFuture) }
	m.cluster = cluster.New(system, config)
	m.cluster.IdentityLookup = lookup{}
	m.cluster.Remote = remote.NewRemote(system, config.RemoteConfig) // it is never started
	kinds := map[string]*cluster.ActivatedKind{}
	for name, kind := range config.Kinds {
		kinds[name] = &cluster.ActivatedKind{Kind: name, Props: kind.Props}
	}
	m.warnIf(private.Set(m.cluster, "kinds", kinds))
	m.replaceGossip()
	m.followMembers()
	system.ProcessRegistry.Add(receiver(m.relay), relayName)
	system.ProcessRegistry.Add(receiver(runAttempt), attemptsName)
	system.Extensions.Register(m)
	return m
}

// warnIf logs that a part of the cluster doesn't work with the app's version of protoactor-go.
func (m *member) warnIf(err error) {
	if err != nil {
		m.system.Logger().Warn("a part of protoactor's cluster is unavailable", "error", err)
	}
}

// lookup needs no table, because the PID of a key is valid wherever its actor runs.
type lookup struct{}

func (lookup) Get(id *cluster.ClusterIdentity) *actor.PID {
	return pidOf(id.GetKind(), id.GetIdentity())
}
func (lookup) RemovePid(*cluster.ClusterIdentity, *actor.PID) {}
func (lookup) Setup(*cluster.Cluster, []string, bool)         {}
func (lookup) Shutdown()                                      {}

func pidOf(kind, identity string) *actor.PID { return ringactor.Kind{Name: kind}.PID(identity) }

// provider has nothing to do, because the node finds the members.
type provider struct{}

func (provider) StartMember(*cluster.Cluster) error { return nil }
func (provider) StartClient(*cluster.Cluster) error { return nil }
func (provider) Shutdown(bool) error                { return nil }
