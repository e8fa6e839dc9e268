package client

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/web/relay"
)

// classifyError decodes a successful answer into out, and returns the error of any other answer.
func (r call) classifyError(res *http.Response, answer []byte, out any) *Error {
	if res.StatusCode/100 == 2 {
		if out == nil && r.write && len(answer) > 0 { // a proxy's login page is no acknowledgement
			out = new(json.RawMessage)
		}
		if out == nil {
			return nil
		}
		if err := decodeAnswer(res, answer, out); err != nil {
			return lost(r, true, res.StatusCode, fmt.Errorf("%s: the answer is none of this API: %w", res.Request.URL, err))
		}
		return nil
	}
	failure := &Error{}
	if err := json.Unmarshal(answer, failure); err != nil || !r.believes(res, failure.Code) {
		return r.foreignError(res, answer)
	}
	failure.Status = res.StatusCode
	if failure.isOverload() {
		failure.Cause = pauseIn(res.Header)
	}
	if sent := res.Request.URL.Path; failure.isUnknownRoute() && path.Clean(sent) == sent { // else a name is empty
		failure.Message = fmt.Sprintf("the node at %s doesn't know %s %s, so it probably runs an older version: ask an upgraded node",
			res.Request.URL.Host, res.Request.Method, res.Request.URL.EscapedPath())
		failure.Cause = errUnknownRoute
	}
	if r.write && failure.Code == CodeTimeout {
		failure.Code = CodeUnknownOutcome
	}
	return failure
}

func decodeAnswer(res *http.Response, answer []byte, out any) error {
	if page, ok := out.(*RecordPage); ok && res.Header.Get("Content-Type") == binaryRecords {
		return page.UnmarshalBinary(answer)
	}
	return json.Unmarshal(answer, out)
}

// believes reports whether the code in the body of an answer counts as a node's. Proxies write JSON with codes, too.
//
// A node repeats the code in a header. Without that header, a code counts only if it has its own status. A server error
// for a write never does, because a proxy may say "unavailable" after it has passed the write on.
func (r call) believes(res *http.Response, code Code) bool {
	switch {
	case code != "" && res.Header.Get(relay.CodeHeader) == string(code):
		return true
	case statuses[code] != res.StatusCode:
		return false
	}
	return !r.write || res.StatusCode < http.StatusInternalServerError
}

// malformed lists the statuses with which a server rejects the address, the form or the credentials of a request, before
// it passes that on. 403 isn't among them, because firewalls also send it in place of an answer that they have blocked.
var malformed = []int{
	http.StatusMovedPermanently, http.StatusFound, http.StatusTemporaryRedirect, http.StatusPermanentRedirect,
	http.StatusBadRequest, http.StatusUnauthorized, http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusProxyAuthRequired,
	http.StatusLengthRequired, http.StatusRequestEntityTooLarge, http.StatusRequestURITooLong, http.StatusUnsupportedMediaType,
	http.StatusRequestHeaderFieldsTooLarge,
}

// isLasting reports whether a proxy would answer with the status again.
func isLasting(status int) bool {
	return status >= http.StatusMultipleChoices && status < http.StatusInternalServerError &&
		status != http.StatusRequestTimeout && status != http.StatusTooManyRequests
}

// foreignError returns the error of an answer that no node has written.
func (r call) foreignError(res *http.Response, answer []byte) *Error {
	status := res.StatusCode
	err := fmt.Errorf("%s answered %s, which is none of this API", res.Request.URL, res.Status)
	if strings.Contains(string(answer), "HTTP request to an HTTPS server") { // from net/http
		err = fmt.Errorf("%s expects https: name the certificate of the cluster's CA, or an address with https://", res.Request.URL.Host)
	}
	if slices.Contains(malformed, status) || !r.write && isLasting(status) {
		return &Error{Code: CodeInvalid, Message: err.Error(), Status: status, Cause: err}
	}
	if isLasting(status) {
		err = fmt.Errorf("%w: %w", err, errBlocked)
	}
	failure := lost(r, true, status, err)
	if status == http.StatusTooManyRequests {
		failure.Cause = pauseIn(res.Header)
		if !r.write {
			failure.Code = CodeBusy
		}
	}
	return failure
}

// lost returns the error of a request without a readable answer.
func lost(r call, sent bool, status int, err error) *Error {
	if r.write && sent {
		return &Error{
			Code: CodeUnknownOutcome, Status: status, Cause: err,
			Message: fmt.Sprintf("the write may or may not have taken effect, read before writing again: %v", err),
		}
	}
	return &Error{Code: CodeUnreachable, Message: err.Error(), Status: status, Cause: err}
}

// isBlocked reports whether a proxy withholds the outcome of a write, and would do so again.
func (e *Error) isBlocked() bool { return errors.Is(e, errBlocked) }

var errBlocked = errors.New("check the rules of the proxy")
