package worlds_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// purchaseModel checks runs, which stay open through all deployments. No handler refuses their steps, so all must complete.
type purchaseModel struct {
	*memberModel
	open []*openPurchase
}

type openPurchase struct {
	id                        string
	input                     purchase[colouredLine]
	register, payment, reward *shopCall[memberChange]
	isStarted                 bool
}

func (m *purchaseModel) start(ctx context.Context, n shopNode) error {
	if len(m.open) >= 6 {
		return nil
	}
	p := &openPurchase{id: fmt.Sprint("Purchase", len(m.open))}
	register := []memberChange{{Key: m.anyTrader(), Euros: 1, Email: emailOf(p.id)}}
	payment, reward := m.drawTransfer(false), m.drawTransfer(true)
	p.register, p.payment, p.reward = m.begin(register), m.begin(payment), m.begin(reward)
	p.input = purchase[colouredLine]{colouredLine{Name: p.id, Count: 2}, m.upTo(4 * time.Second), register[0], payment, reward}
	if n.release.has(withColours) {
		p.input.Line.Colour = "green"
	}
	m.open = append(m.open, p)
	_, err := n.purchases.Start(ctx, n, p.id, p.input)
	p.isStarted = err == nil
	return err
}

func (m *purchaseModel) audit(ctx context.Context, n shopNode) error {
	for ; len(m.open) > 0; m.open = m.open[1:] {
		if err := m.finish(ctx, n, m.open[0]); err != nil {
			return fmt.Errorf("run %s: %w", m.open[0].id, err)
		}
	}
	return nil
}

func (m *purchaseModel) finish(ctx context.Context, n shopNode, p *openPurchase) error {
	if !p.isStarted {
		if _, err := n.purchases.Start(ctx, n, p.id, p.input); err != nil {
			return err
		}
	}
	run := n.purchases.Run(n, p.id)
	if err := purchaseArrived.Send(ctx, run, struct{}{}); err != nil && ringactor.RefusalReason(err) != "ended" {
		return err
	}
	got, err := run.Result(ctx)
	_, hasFailed := errors.AsType[*workflow.Error](err)
	m.Require(shopRuns, !hasFailed, "run %s: %v", p.id, err)
	if err != nil {
		status, _ := run.Status(ctx)
		return fmt.Errorf("%w; its status is %+v", err, status)
	}
	isWrapped := got.Wrapping == colouredLine{"box", 1, "brown"} || got.Wrapping == colouredLine{"bag", 1, ""}
	m.Require(shopRuns, got.Line == p.input.Line && isWrapped && slices.Contains(got.Member.Log, p.register.number), "run %s of %+v has read %+v", p.id, p.input, got)
	m.check(p.input.Register.Key, got.Member, p.register.began)

	// The audit of the members finds out whether each step has taken effect once.
	p.register.answered, p.payment.answered = m.Now(), m.Now()
	if got.IsRewarded {
		p.reward.answered = m.Now()
	} else {
		p.reward.failure = errors.New("its run has not taken this step")
	}
	return nil
}
