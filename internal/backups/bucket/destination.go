package bucket

import (
	"errors"
	"maps"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/text/lazyregexp"
)

// Destination is where backups go: a directory, or
//
//	s3://BUCKET/PREFIX?endpoint=URL&region=NAME&addressing=host&credentials=instance
type Destination struct {
	Directory string // "" for a bucket

	Bucket   string
	Prefix   string   // "" or with a slash at its end
	Endpoint *url.URL // nil: that of the environment, or Amazon's
	Region   string
	// Instance takes the credentials of the cloud instance, and not those of variables and files.
	Instance bool
	// Addressing is "" if the client chooses by the endpoint.
	Addressing Addressing
}

// Addressing says where a request names its bucket.
type Addressing string

// The values of the option "addressing".
const (
	InHost Addressing = "host"
	InPath Addressing = "path"
)

var (
	bucketName = lazyregexp.New(`^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$`)
	prefixPart = regexp.MustCompile(`^[A-Za-z0-9_=-][A-Za-z0-9._=-]*$`)
	regionName = lazyregexp.New(`^[A-Za-z0-9_-]{0,64}$`)

	errCredentials = errors.New("it contains credentials: put them in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or in ~/.aws/credentials")
)

// IsURL reports whether a destination is meant to be a bucket.
func IsURL(text string) bool {
	return strings.Contains(text, "://") || strings.HasPrefix(strings.ToLower(text), "s3:")
}

// Parse reads a destination. Its errors quote none of it, because a wrong one may contain a secret. One
// that it accepts contains none.
func Parse(text string) (Destination, error) {
	switch {
	case text == "" || len(text) > 1024:
		return Destination{}, errors.New("want 1 to 1,024 bytes")
	case !IsURL(text):
		return Destination{Directory: text}, nil
	case strings.Contains(text, "@"):
		return Destination{}, errCredentials
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "s3" || u.Opaque != "" || strings.Contains(text, "#") {
		return Destination{}, errors.New("want s3://BUCKET/PREFIX, or the path of a directory")
	}
	if !bucketName().MatchString(u.Host) {
		return Destination{}, errors.New("the name of a bucket has 3 to 63 of a-z, 0-9, '.' and '-'; a server is given as ?endpoint=https://HOST")
	}
	d := Destination{Bucket: u.Host}
	if prefix := strings.Trim(u.Path, "/"); prefix != "" {
		if slices.ContainsFunc(strings.Split(prefix, "/"), func(part string) bool { return !prefixPart.MatchString(part) }) {
			return Destination{}, errors.New("each part of the prefix has letters, digits, '.', '_', '=' and '-', and doesn't begin with '.'")
		}
		d.Prefix = prefix + "/"
	}
	if err := d.setOptions(u.RawQuery); err != nil {
		return Destination{}, err
	}
	return d, nil
}

func (d *Destination) setOptions(query string) error {
	options, err := url.ParseQuery(query)
	if err != nil {
		return errors.New("its options are malformed: want ?NAME=VALUE&NAME=VALUE")
	}
	for _, name := range slices.Sorted(maps.Keys(options)) {
		switch value := options.Get(name); {
		case len(options[name]) > 1:
			return errors.New("an option is given twice")
		case name == "endpoint":
			if d.Endpoint, err = ParseEndpoint(value); err != nil {
				return err
			}
		case name == "region" && regionName().MatchString(value):
			d.Region = value
		case name == "credentials" && value == "instance":
			d.Instance = true
		case name == "addressing" && (Addressing(value) == InHost || Addressing(value) == InPath):
			d.Addressing = Addressing(value)
		default:
			return errors.New("the options are endpoint=URL, region=NAME, addressing=host or path, and credentials=instance")
		}
	}
	return d.CheckAddressing()
}

// CheckAddressing fails if the name of the bucket is to be put in front of an IP address.
func (d *Destination) CheckAddressing() error {
	if d.Addressing != InHost || d.Endpoint == nil {
		return nil
	}
	if _, err := netip.ParseAddr(d.Endpoint.Hostname()); err == nil {
		return errors.New("addressing=host needs an endpoint with a host name, not an IP address")
	}
	return nil
}

// ParseEndpoint reads the address of a server. Its errors quote none of it.
func ParseEndpoint(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	switch {
	case strings.Contains(text, "@"):
		return nil, errCredentials
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || strings.Trim(u.Path, "/")+u.RawQuery+u.Fragment != "":
		return nil, errors.New("the endpoint must be https://HOST[:PORT] or http://HOST[:PORT]")
	}
	return u, nil
}
