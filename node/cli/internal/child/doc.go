// Package child runs a job: a command with all the processes that descend from it. The job can be
// signalled as a whole, and it ends at a deadline even if this process is suspended or killed.
//
// On Unix a supervisor starts the command. The supervisor is a second start of this program, which
// never gets beyond the initialization of this package. Linux makes it the parent of every orphan of
// the job, so no process can escape. On other systems it asks ps once a second, and misses a process
// that is orphaned in between, unless that is in the job's own process group.
//
// On Windows the job is a job object. It ends with this process, which also keeps the deadline.
package child
