package runplan

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"

	"github.com/hupe1980/rivven-cluster/internal/text/textfile"
)

// read passes each line to visit. Only a result without an error shows that those lines were sound.
func read(in io.Reader, visit func(Line) error) (Header, error) {
	r := reader{lines: bufio.NewScanner(textfile.NewReader(in)), sum: sha256.New()}
	r.lines.Buffer(nil, maxLineBytes)
	header, err := r.header()
	if err == nil {
		err = r.runs(visit)
	}
	switch failure := r.lines.Err(); { // it is the cause of whatever seems to be missing
	case errors.Is(failure, bufio.ErrTooLong):
		return Header{}, fmt.Errorf("line %d is longer than %d bytes", r.number+1, maxLineBytes)
	case failure != nil:
		return Header{}, failure
	}
	return header, err
}

type reader struct {
	lines *bufio.Scanner
	sum   hash.Hash

	// These describe the current line.
	number       int
	text         []byte
	commentedOut bool
}

// next advances to the next line that is neither empty nor a comment.
func (r *reader) next() bool {
	for r.lines.Scan() {
		r.number++
		line := bytes.TrimSpace(textfile.TrimMark(r.lines.Bytes()))
		r.text, r.commentedOut = bytes.TrimLeft(line, "# \t"), bytes.HasPrefix(line, []byte("#"))
		if len(r.text) > 0 && (!r.commentedOut || r.text[0] == '{') {
			return true
		}
	}
	return false
}

func (r *reader) header() (Header, error) {
	if !r.next() {
		return Header{}, errors.New("it is empty")
	}
	var f format
	if err := json.Unmarshal(r.text, &f); err != nil || f.Format != formatName {
		return Header{}, fmt.Errorf("line %d is not the header of a plan for runs", r.number)
	}
	if f.Version != formatVersion {
		return Header{}, fmt.Errorf("it has version %d, and this program reads version %d: use the program that made it", f.Version, formatVersion)
	}
	first, err := decodeLine[firstLine](r)
	if err == nil && (first.ID == "" || first.Cluster == "" || first.Workflow == "" || first.Mend.Action == "") {
		err = fmt.Errorf("line %d is damaged: want an id, a cluster, a workflow and an action", r.number)
	}
	return first.Header, err
}

func (r *reader) runs(visit func(Line) error) error {
	for r.next() {
		if bytes.HasPrefix(r.text, []byte(endPrefix)) {
			return r.end()
		}
		line, err := decodeLine[Line](r)
		if err != nil {
			return err
		}
		if line.Run == "" || (line.Guard == "") == (line.Reason == "") {
			return fmt.Errorf("line %d is damaged: want a run with either a guard or a reason", r.number)
		}
		line.CommentedOut = r.commentedOut
		if err := visit(line); err != nil {
			return err
		}
	}
	return fmt.Errorf("it is cut off after line %d", r.number)
}

func (r *reader) end() error {
	if string(r.text) != endLine(r.sum) {
		return errors.New(`its checksum is wrong, so lines were changed, added or removed; to leave a run out, put "#" before its line`)
	}
	if r.next() {
		return fmt.Errorf("line %d comes after its end", r.number)
	}
	return nil
}

// decodeLine also adds the line to the checksum. It refuses unknown fields, because they might restrict the action.
func decodeLine[T firstLine | Line](r *reader) (line T, _ error) {
	_, _ = fmt.Fprintf(r.sum, "%s\n", r.text) // a hash never fails
	d := json.NewDecoder(bytes.NewReader(r.text))
	d.DisallowUnknownFields()
	if err := d.Decode(&line); err != nil {
		return line, fmt.Errorf("line %d is damaged: %.200s", r.number, err.Error())
	}
	if d.InputOffset() != int64(len(r.text)) {
		return line, fmt.Errorf("line %d is damaged: text follows its JSON", r.number)
	}
	return line, nil
}
