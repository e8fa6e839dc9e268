package repair

import (
	"errors"
	"fmt"

	"github.com/asynkron/protoactor-go/actor"
)

// FromReplicas repairs all lost partitions that have a surviving replica. The answer is a
// [*Result]. Local message.
type FromReplicas struct {
	// Lost are the stopped nodes whose data is gone.
	Lost []uint64
}

// Result answers [FromReplicas].
type Result struct {
	Repaired int
	// Err is nil if all partitions have a quorum now.
	Err error
}

func (r *repairer) fromReplicas(ctx actor.Context, m *FromReplicas, answer func(*Result)) {
	r.makePlan(ctx, &MakePlan{Lost: m.Lost, Reserve: true}, func(p *Plan) {
		if p.Err != nil {
			answer(&Result{Err: p.Err})
			return
		}
		result := &Result{}
		if len(p.Undecided) > 0 {
			result.Err = fmt.Errorf("unknown whether %d partitions have a quorum", len(p.Undecided))
		}
		r.replaceEach(ctx, p, p.Lost, result, answer)
	})
}

func (r *repairer) replaceEach(ctx actor.Context, p *Plan, left []Lost, result *Result, answer func(*Result)) {
	if len(left) == 0 {
		answer(result)
		return
	}
	of := left[0].Partition
	next := func(err error) {
		if err == nil {
			result.Repaired++
		} else {
			result.Err = fmt.Errorf("partition %d of kind %s: %w", of.GetPartition(), of.GetKind(), err)
		}
		r.replaceEach(ctx, p, left[1:], result, answer)
	}
	if left[0].Best.Copy == nil {
		next(errors.New("no copy is left"))
		return
	}
	r.replace(ctx, &Replace{Plan: p, Partition: of, From: left[0].Best}, next)
}
