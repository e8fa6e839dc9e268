// Package world is not for apps; it runs actors on one goroutine, in an order that a seed decides, in virtual time.
//
// A [World] has the clock, the schedule and the trace. A [Host] is a simulated computer. Each of its processes, from start to end, is called a
// life, and messages to an earlier life are lost. [Host.Boot] makes an actor system whose actors get one
// message a turn from the world, and whose [actors.Env] takes time and randomness from it. [World.RunFor] and [World.RunUntil] let time
// pass. The same seed gives the same turns: compare [World.Hash].
//
// Code that blocks runs as a task: see [Host.Go] and [actors.Go]. [World.Close] ends all tasks.
//
// The package knows actors alone, so tests of any package can use it. Packages network and disk add what nodes need, package testkit runs
// whole clusters.
package world
