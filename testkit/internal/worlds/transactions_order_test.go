package worlds_test

import (
	"fmt"
	"slices"
	"testing"
)

// checkAtomic compares the outcome of each operation with the final logs of its accounts. A restore may have undone any
// operation, or may have let one succeed that was refused.
func checkAtomic(operations []*marketOperation, logs map[purseKey][]int, restored bool) error {
	for _, op := range operations {
		writes, present := 0, 0
		for _, c := range op.changes {
			if c.Operation == 0 {
				continue
			}
			writes++
			at := slices.Index(logs[c.purseKey], op.number)
			if at >= 0 && slices.Contains(logs[c.purseKey][at+1:], op.number) {
				return fmt.Errorf("operation %d is twice in %v", op.number, logs[c.purseKey])
			}
			if at >= 0 {
				present++
			}
		}
		lost := op.ended != 0 && present < writes && op.changes[0].Later == "" // a later turn may be refused
		if present != 0 && present != writes || !restored && (lost || op.uncertain == 0 && present > 0) {
			return fmt.Errorf("operation %+v has changed %d of its %d accounts: %v", *op, present, writes, logs)
		}
	}
	return nil
}

// checkSerial looks for a cycle among the orders that the logs, the reads and the real time give the operations.
func checkSerial(operations []*marketOperation, logs map[purseKey][]int) error {
	after := map[int][]int{}
	order := func(first, second int) {
		if first != second {
			after[first] = append(after[first], second)
		}
	}
	for _, op := range operations {
		for _, c := range op.changes {
			if at := slices.Index(logs[c.purseKey], op.number); at > 0 {
				order(logs[c.purseKey][at-1], op.number)
			}
		}
		if op.ended == 0 || op.changes[0].Later != "" { // that one takes effect after its answer
			continue
		}
		for i, c := range op.changes {
			if c.Kind == ticketKind { // each of its turns is in the log, and checkTicket checks what they have seen
				continue
			}
			log, seen := logs[c.purseKey], op.seen[i].Log
			if len(seen) > len(log) || !slices.Equal(seen, log[:len(seen)]) || c.Operation != 0 && slices.Index(seen, op.number) != len(seen)-1 {
				return fmt.Errorf("operation %d has seen %v of %s, which ends with %v", op.number, seen, c.Key, log)
			}
			if len(seen) > 0 {
				order(seen[len(seen)-1], op.number)
			}
			if len(seen) < len(log) {
				order(op.number, log[len(seen)])
			}
		}
		for _, later := range operations {
			if later.began > op.ended {
				order(op.number, later.number)
			}
		}
	}
	clean := map[int]bool{}
	for _, op := range operations {
		if cycle := cycleFrom([]int{op.number}, after, clean); cycle != nil {
			return fmt.Errorf("each of the operations %v must come before the next: %v", cycle, logs)
		}
	}
	return nil
}

func cycleFrom(path []int, after map[int][]int, clean map[int]bool) []int {
	last := path[len(path)-1]
	if first := slices.Index(path, last); first < len(path)-1 {
		return path[first:]
	}
	if clean[last] {
		return nil
	}
	for _, next := range after[last] {
		if cycle := cycleFrom(append(path, next), after, clean); cycle != nil {
			return cycle
		}
	}
	clean[last] = true
	return nil
}

func TestTheCheckOfTransactionsFindsAnomalies(t *testing.T) {
	a, b := purseKey{Key: "a"}, purseKey{Key: "b"}
	transfer := &marketOperation{number: 1, changes: []purseChange{{purseKey: a, Operation: 1}, {purseKey: b, Operation: 1}}, uncertain: 1, began: 1}
	read := func(number, began int, key purseKey, log ...int) *marketOperation {
		return &marketOperation{number: number, changes: []purseChange{{purseKey: key}}, began: began, ended: began + 1, seen: []purse{{Log: log}}}
	}
	logs := map[purseKey][]int{a: {1}, b: {1}}
	if err := checkSerial([]*marketOperation{transfer, read(2, 2, a), read(3, 4, b, 1)}, logs); err != nil {
		t.Errorf("a serial history is refused: %v", err)
	}
	if checkSerial([]*marketOperation{transfer, read(2, 2, b, 1), read(3, 4, a)}, logs) == nil {
		t.Error("a read misses half of a transfer that an earlier read has seen")
	}
	if checkAtomic([]*marketOperation{transfer}, map[purseKey][]int{a: {1}}, true) == nil {
		t.Error("half of a transfer passes")
	}
}
