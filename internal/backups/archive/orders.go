package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
)

// ErrRefused marks the errors of an operator's order that another attempt would meet again.
var ErrRefused = errors.New("refused")

type refusal string

func (r refusal) Error() string      { return string(r) }
func (refusal) Is(target error) bool { return target == ErrRefused }

// Resume lets the disks drop events again after a loss. With acceptsMissing, the archive also goes on at a destination
// that lacks its marker or its sections, which then count as lost.
func (c *Catalog) Resume(ctx context.Context, acceptsMissing bool) error {
	if c.State().Cluster == "" {
		return refusal("the cluster has no archive")
	}
	err := c.UpdateState(ctx, func(s *State) error {
		if s.Pause != "" && !acceptsMissing {
			return refusal(s.Pause + `; to give up what is missing there, add --accept-missing`)
		}
		s.Loss, s.CheckWanted = "", true
		s.AcceptsMissing = s.Pause != ""
		return nil
	})
	if err != nil {
		return err
	}
	return c.WantPoint(ctx)
}

// WritesPoints reports whether a cluster's newest restore point is so recent that the cluster probably still runs. every
// is the least interval to assume.
func WritesPoints(ctx context.Context, b bucket.Bucket, series string, now time.Time, every time.Duration) (bool, error) {
	all, err := points.Manifests(ctx, b, series, 0)
	if err != nil || len(all) == 0 {
		return false, err
	}
	newest := all[len(all)-1]
	if len(all) > 1 {
		every = max(every, newest.Elapsed-all[len(all)-2].Elapsed)
	}
	return now.Sub(newest.Time) < 3*every+time.Minute, nil
}

// Adopt makes the cluster responsible for the archives of all clusters from which it was restored, and returns those.
//
// No clock can tell that a cluster has ended, so this is only the operator's consent. A check deletes in those folders
// only while no other cluster that may need them has any restore point.
func (c *Catalog) Adopt(ctx context.Context, d Destination, now time.Time) (adopted []string, _ error) {
	state := c.State()
	ancestors := c.Keys().Ancestors(state.Owner)
	switch {
	case len(ancestors) == 0:
		return nil, refusal("this cluster has inherited no archive")
	case state.WhyNoUploads(d) != "":
		return nil, refusal(state.WhyNoUploads(d))
	}
	d.Bucket = Marked(d.Bucket, state.Owner, state.Marker) // an unmounted directory shows no cluster that still runs
	for _, owner := range ancestors {
		isHere, claimedBy, err := Markers(ctx, d.Bucket, owner)
		if err != nil {
			return nil, err
		}
		if !isHere {
			continue
		}
		for _, other := range append(claimedBy, owner) {
			runs, err := WritesPoints(ctx, d.Bucket, other, now, d.Every)
			if err != nil {
				return nil, err
			}
			if runs && other != state.Owner {
				return nil, refusal(fmt.Sprintf("the cluster %s still writes restore points, and needs the archive of %s: "+
					"if it has just been stopped for good, try again after three of its intervals and a minute", other, owner))
			}
		}
		adopted = append(adopted, owner)
	}
	if len(adopted) == 0 {
		return nil, refusal("this destination has no archive of a cluster from which this one was restored")
	}
	for _, owner := range adopted {
		if err := PutClaim(ctx, d.Bucket, owner, state.Owner); err != nil {
			return nil, err
		}
	}
	return adopted, c.UpdateState(ctx, func(s *State) error {
		if s.Owner != state.Owner {
			return ErrChanged
		}
		s.Adopted = slices.Compact(slices.Sorted(slices.Values(append(s.Adopted, adopted...))))
		s.Check.ForgetBorrowing()
		s.CheckWanted = true
		return nil
	})
}
