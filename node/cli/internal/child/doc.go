// Package child runs a command so that it can be stopped together with the processes that it starts,
// and so that they end if this process is killed.
//
// On Unix these are the members of the command's process group, and on Windows those of a job.
package child
