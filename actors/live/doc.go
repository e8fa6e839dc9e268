// Package live is the real environment of actors: the machine's clocks, random numbers of the operating system, and
// timers of the Go runtime. Apps need this package only to create or ask an actor system themselves.
//
// [NewSystem] creates an actor system with this environment, and [Install] adds it to the system of an application. [Ask] sends a request from outside of an actor.
// It, [Sleep] and [Ahead] also work in a simulation, in virtual time.
//
// Only remote, node and the calls of ringactor/router for callers outside actors import this package. Actors know their environment as [actors.Env], so that they can be simulated.
package live
