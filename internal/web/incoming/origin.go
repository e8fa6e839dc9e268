package incoming

import (
	"errors"
	"fmt"
	"net/http"
)

// ErrOtherSite is the error if the browser itself says that the page belongs to another site.
var ErrOtherSite = errors.New("the request comes from a page of another site")

var protection = http.NewCrossOriginProtection()

// CheckOrigin refuses a request from another origin that may change something.
//
// Over plain HTTP a browser only names the page's origin, which then has to match the header Host.
// A proxy that replaces Host makes a site's own pages look foreign, so the error names that remedy.
func CheckOrigin(r *http.Request) error {
	switch {
	case protection.Check(r) == nil:
		return nil
	case r.Header.Get("Sec-Fetch-Site") != "":
		return ErrOtherSite
	}
	return fmt.Errorf("%w: its origin is %.100q, but its header Host is %.100q. If the page is your own and a proxy is in between, "+
		"let the proxy pass on Host unchanged; in nginx: proxy_set_header Host $http_host", ErrOtherSite, r.Header.Get("Origin"), r.Host)
}
