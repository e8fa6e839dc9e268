// Command soak runs a scenario of the test kit with new seeds, in one process for each processor, until a seed fails or the time is over.
//
//	go run ./testkit/internal/soak                        this project's cluster, until a seed fails
//	go run ./testkit/internal/soak --for 10m              the same for ten minutes
//	go run ./testkit/internal/soak --package ./shop --run '^TestCart$'
//
// It measures which statements and which [testkit.World.Sometimes] the seeds reach. Every second batch repeats, with new seeds, the parameters of a batch that
// reached something new (-testkit.vary). At the end it prints the coverage of each package, and places that no seed reached. --cover=false turns this off, which
// is faster.
//
// It builds the test binary of the package once, and gives each process its own batches of seeds. Every seed runs twice and must leave the
// same trace, unless --twice=false is set. The first seed is derived from the time, so that each soak runs other seeds; --seed sets it. Every
// ten seconds the program prints its progress. The first failure ends the other processes and is printed with the line that reproduces it. Its
// faults are saved in the testdata of the package, from where later runs replay them first.
//
// Exit codes: 0 nothing was found in the time given, or an interrupt came; 1 a seed failed; 2 the soak itself failed.
package main
