package load

import "time"

// idleLateness bounds how late a reminder is in a healthy cluster. It allows for a move of the
// leader, and is well below the period in which a server looks at its state anyway.
const idleLateness = 2 * time.Second

// CheckPunctual sets a reminder in an idle cluster, where no request helps its timer along, and
// runs the world until it has come.
func (c *Calls) CheckPunctual() {
	w, k := c.world, c.keys[0]
	delay := c.drawDelay()
	q, answered := c.newCall(k, remind(message{action: write, after: delay})), false
	c.sendAll([]*call{q}, func() { answered = true })
	if w.RunUntil(func() bool { return answered }, KeyTimeout); q.answer == nil {
		return
	}
	came := func() bool { return k.turns[len(k.turns)-1].message.call == nil }
	if !w.RunUntil(came, delay+idleLateness) && !w.Stopped() {
		c.fail(k, violated(punctual, w.Now(), "the reminder of turn %d has not come %v after its time", q.answer.number, idleLateness))
	}
}
