package actors

import "errors"

// ErrAnswerType marks the errors of consensus.Reply and partition.Reply for an answer of another
// type than the caller expects. It is a defect of the program, and the request may have had an effect.
var ErrAnswerType = errors.New("wrong type")
