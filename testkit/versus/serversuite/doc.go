// Package serversuite compares clusters of three server programs: what an idle one costs, and how many writes, reads, keep-alives and locks a second their clients get.
//
// The suite builds the programs from the modules of this module's go.mod. Consul is not among them, because its dependencies are those of a whole product: it takes part if the
// program consul is installed.
package serversuite
