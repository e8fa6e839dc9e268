package incoming

import (
	"net/url"
	"strings"
)

// PathSegments returns the unescaped parts between the slashes. It avoids URL.EscapedPath, which would
// turn %2F into a slash if the client left another character unescaped.
//
// The admin API checks the permission for a path and then passes the request to the gateway, so both
// must find the same kind and key in it.
func PathSegments(u *url.URL) []string {
	if plain, err := url.PathUnescape(u.RawPath); err != nil || plain != u.Path {
		return strings.Split(u.Path, "/")
	}
	s := strings.Split(u.RawPath, "/")
	for i := range s {
		s[i], _ = url.PathUnescape(s[i]) // the whole is valid
	}
	return s
}
