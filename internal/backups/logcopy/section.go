package logcopy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// Stored format: the logs in a backup file are records, whose first byte says what they are. Their order is
//
//	plan* (piece* result)*
//
// The plans describe all live logs, so that a restore can check its room before it writes. The pieces and the result
// of each log follow in the same order. A plan and a result are a [Log] as JSON. A piece is the epoch and the offset at
// which it begins, as varints, and its batches. If it doesn't continue the previous piece, the log begins again with it.
const (
	planRecord   = 'P'
	pieceRecord  = 'B'
	resultRecord = 'R'
)

// MaxRecord limits the size of a record.
const MaxRecord = 4 << 20

// PlanRecord announces a live log.
func PlanRecord(l Log) []byte { return logRecord(planRecord, l) }

// ResultRecord ends the pieces of a log.
func ResultRecord(l Log) []byte { return logRecord(resultRecord, l) }

func logRecord(kind byte, l Log) []byte {
	text, _ := json.Marshal(l) // it has only strings and numbers
	return append([]byte{kind}, text...)
}

// PieceRecord encodes a piece.
func PieceRecord(p Piece) []byte {
	return p.AppendTo(appendNumbers([]byte{pieceRecord}, p.From.Epoch, p.From.Offset))
}

// Emptied returns a log that starts where this one does, and has no batch yet.
func (l *Log) Emptied() Log { return Log{Key: l.Key, Start: l.Start, End: l.Start, Floor: l.Floor} }

// Add counts the next piece of a log in a file.
func (l *Log) Add(p Piece) {
	if p.From != l.End {
		l.Start, l.Bytes = p.From, 0
		l.Floor = 0
	}
	l.End = p.End()
	l.Bytes += p.Bytes()
}

// Section reads the logs of a backup file.
type Section struct {
	// Next returns the next record, which isn't empty, or io.EOF after the last one.
	Next func() ([]byte, error)
	// Damaged is wrapped by the errors about records that make no sense.
	Damaged error

	// record has been read, but not used yet. It is nil at the end.
	record []byte
	// saved counts the pieces of the present log.
	saved Log
}

// Read checks all logs. Unless into is nil, it also writes those that the restore wants, and returns only them.
func (s *Section) Read(ctx context.Context, into *Restore) (results []Result, _ error) {
	plans, err := s.readPlans()
	if err == nil && into != nil {
		err = into.Begin(ctx, plans)
	}
	if err != nil {
		return nil, err
	}
	for _, plan := range plans {
		var result Result
		s.saved = plan.Emptied()
		if into != nil && into.Writes(plan.Key) {
			if result, err = into.Write(ctx, plan, s.pieces); err != nil {
				return nil, err
			}
		}
		if result.Log, err = s.readResult(); err != nil {
			return nil, fmt.Errorf("%v: %w", plan.Key, err)
		}
		if into == nil || into.Writes(plan.Key) {
			results = append(results, result)
		}
	}
	if s.record != nil {
		return nil, fmt.Errorf("%w: a record follows the last log", s.Damaged)
	}
	return results, nil
}

func (s *Section) advance() (err error) {
	s.record, err = s.Next()
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func (s *Section) isAt(kind byte) bool { return len(s.record) > 0 && s.record[0] == kind }

func (s *Section) readPlans() (plans []Log, _ error) {
	err := s.advance()
	for err == nil && s.isAt(planRecord) {
		var plan Log
		plan, err = s.readLog()
		plans = append(plans, plan)
	}
	return plans, err
}

func (s *Section) readLog() (l Log, _ error) {
	err := json.Unmarshal(s.record[1:], &l)
	if err == nil {
		err = l.Check()
	}
	if err != nil {
		return l, fmt.Errorf("%w: %w", s.Damaged, err)
	}
	return l, s.advance()
}

// pieces yields what is left of the present log.
func (s *Section) pieces(yield func(Piece, error) bool) {
	for s.isAt(pieceRecord) {
		piece, err := s.readPiece()
		if err != nil {
			yield(Piece{}, fmt.Errorf("from offset %d on: %w", s.saved.End.Offset, err))
			return
		}
		if !yield(piece, nil) {
			return
		}
	}
}

func (s *Section) readPiece() (p Piece, _ error) {
	var from [2]uint64
	data, err := cutNumbers(s.record[1:], from[:])
	p.From = Position{from[0], from[1]}
	if err == nil {
		p.Batches, err = DecodeBatches(data)
	}
	if err == nil {
		err = p.Check()
	}
	if err != nil {
		return p, fmt.Errorf("%w: %w", s.Damaged, err)
	}
	s.saved.Add(p)
	return p, s.advance()
}

// readResult first checks the pieces that nobody has wanted.
func (s *Section) readResult() (Log, error) {
	for _, err := range s.pieces {
		if err != nil {
			return Log{}, err
		}
	}
	if !s.isAt(resultRecord) {
		return Log{}, fmt.Errorf("%w: it breaks off at offset %d", s.Damaged, s.saved.End.Offset)
	}
	result, err := s.readLog()
	if err == nil && (result.Key != s.saved.Key || result.Start != s.saved.Start || result.End != s.saved.End) {
		err = fmt.Errorf("%w: its batches go from %+v to %+v, and should from %+v to %+v", s.Damaged, s.saved.Start, s.saved.End, result.Start, result.End)
	}
	return result, err
}
