package logwatch

import "github.com/hupe1980/rivven-cluster/actors"

// noInodesOr replaces the problem of a full disk if what it lacks is inodes, because freeing bytes wouldn't help.
func (f facts) noInodesOr(full actors.Problem) actors.Problem {
	for _, d := range f.disks {
		if d.NoInodes {
			return actors.Problem{
				Cause:    full.Cause,
				Message:  describe(d) + " has free space, but no inodes left: the node can't create files there, so writes that need it may fail",
				NextStep: `remove other files from the disk, give it more inodes, or move partitions to other nodes; "df -i" shows the numbers`,
			}
		}
	}
	return full
}
