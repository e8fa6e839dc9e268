// Package testkit runs whole clusters, and an app's own actors on them, in a deterministic simulation: on one
// goroutine, in an order that a seed decides, in virtual time, over a simulated network and simulated disks into which
// it injects faults. The same seed gives the same trace on every machine, so every failure can be repeated. Apps need
// this package only in tests.
//
// To test an app's kinds and workflows, start with [AppScenario], and for its own state machine with
// [MachineScenario]. For plain actors, or for faults of your own choice, write a [Scenario]:
//
//	func TestCart(t *testing.T) {
//		testkit.Run(t, testkit.Scenario{
//			Nodes: 3, For: 30 * time.Second, Chaos: testkit.Thorough,
//			Setup: func(w *testkit.World) {
//				cart, _ := w.Node(1).Spawn(actor.PropsFromProducer(newCart), "cart")
//				buyer := w.Probe("buyer")
//				w.At(time.Second, func() { buyer.Send(cart, &pb.Add{Sku: "x"}) })
//				w.Invariant("nothing is lost", func(v testkit.View) error { … })
//				w.Eventually("all replicas agree", 20*time.Second, testkit.SameIndexes)
//			},
//		})
//	}
//
// [Run] makes a [World], which is one simulated cluster, for each seed. A turn is the handling of one message by one actor. Faults come from a [Plan], from [World.At] and from [World.On]. Invariants are checked after every step.
// After the scenario's time the faults end ([World.Heal]), and the expectations of [World.Eventually] must be met.
//
// # Where to find what
//
//   - Actors of the test: [Node.Spawn], [World.Probe] with [ExpectMsg], [Node.Ask].
//   - Code that blocks: Scenario.Serve, [Node.Go], World.Go, [Sleep].
//   - Nodes and leaders: [World.Node], [World.Leader], [World.AwaitLeader], [World.NodesWithout], [World.AddNode].
//   - Faults: Scenario.Chaos, [World.Net] for links, [Node.Disk] for disks, [Node.Crash], [Node.Pause], [World.Heal].
//   - Load: Scenario.Workload, [World.Load], [World.Traffic], [World.Drive] for operations of the test.
//   - One operation: [World.PutEventually], [Client.PutNow], [Client.GetNow].
//   - Points in time: [World.At], [World.On], [World.RunFor].
//   - Checks after every step: [World.Invariant], [World.Consistently].
//   - Checks at the end: [World.Eventually] with [SameIndexes], [AllSeeEachOther] and [Progress], [World.Linearizable], [World.EndsIdle].
//   - Checks in a script: [World.Require], [World.Await].
//
// # Code that blocks
//
// Setup can call [ringactor.Request] and its like with a [Node]; the world runs until the answer comes.
// Code that runs beside Setup is a task: Scenario.Serve starts one with each process of each node,
// and [Node.Go] one in the present process. Tasks wait in virtual time, take turns in an order that
// the seed decides, and end with their process. Setup waits for them with [World.Await].
//
// A task may wait in such calls, in [Sleep] and in <-ctx.Done(). With [Scenario.Bubble] it may also
// use package time, context.WithTimeout, channels and goroutines. A pause of the node doesn't hold
// those, but everything that they send. Goroutines that run at the same virtual time are ordered by
// what they send; if they race for something else, or send the same, a seed may not replay.
//
// # Actors without a cluster
//
// With [Scenario.ActorsOnly] the nodes run only an app's own actors and what connects them. The example of this package finds, in 50 lines, a bug in two
// plain protoactor actors that no test of either alone can find. Programs that are not tests call [Find], which returns the failure.
//
// # Random clusters
//
// [Scenario.Vary] changes the scenario for each seed. [VaryCluster] draws the number of nodes, timeouts, low limits, the [Workload] and the faults, so that
// rare paths become frequent: snapshots every 20 entries, batches of 100 bytes, queues of 8 requests.
//
// # What is real
//
// The wiring of package node, the Raft groups, membership, partition manager, bootstrap, the remote's session core with every message
// encoded and decoded, the persistence and snapshot actors. Simulated are the transport under the remote (package network), the disk under
// the store (package disk), and clocks, randomness and the schedule (package world). Package check has the invariants.
//
// # When a seed fails
//
// The faults are reduced to those that matter and saved under testdata/testkit, from where every later run replays them first.
// The report describes the run with only those faults. It shows the requests, turns and attempts of the keys that the failure names
// or, for a cluster without an app, the last warnings and events of the nodes. A .log file beside the faults contains both, for all
// keys. The last line reproduces exactly the reported run:
//
//	reproduce: go test example.com/shop -run '^TestCart$' -testkit.plan=testdata/testkit/TestCart-17.json
//
// # Flags
//
//	-testkit.seed N       first seed, 1 by default; if it is given, saved plans are not replayed
//	-testkit.seeds N      how many seeds, 3 by default; with Scenario.Parallel they use all processors
//	-testkit.budget D     begin no seed after this much real time
//	-testkit.demand N     require each World.Sometimes only in runs of N seeds or more; 1 by default, and 20 with -testkit.seed
//	-testkit.twice        run each seed twice, compare the traces, and name the first actor that differs
//	-testkit.plan FILE    replay a saved plan instead of seeds
//	-testkit.shrink=false report a failure without reducing its faults
//	-testkit.stop STEP    end the run after a step and report it
//	-testkit.trace        print every turn
//	-testkit.vary N       draw the parameters of Scenario.Vary from N instead of the seed
//	-testkit.report FILE  append a line of JSON for each seed: its trace hash, and which World.Sometimes it reached
//
// go run ./testkit/internal/soak --for 10m runs fresh seeds in a process per processor until one fails, and says what no seed reached.
//
// # Limits
//
// A world runs on one goroutine, so tests may run side by side with t.Parallel. Actors that start goroutines or use real
// timers need [Scenario.Bubble], which is several times slower. [Run] notices protoactor's timers, and repeats that seed in a bubble.
package testkit
