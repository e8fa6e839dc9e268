package filesystem

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

var deviceName = regexp.MustCompile(`^(?i:con|prn|aux|nul|com\d|lpt\d)(\.|$)`)

// IsDevice reports whether this system takes a file name for that of a device, as Windows does with "aux".
// Before Windows 11 that also goes for "aux.txt". The name must consist of letters, digits and ".-_%".
func IsDevice(name string) bool {
	return deviceName.MatchString(name) && (!filepath.IsLocal(name) || intercepted("name", name) != nil)
}

// IgnoresCase reports whether the file system of a directory takes names that differ only in case for the
// same, as those of macOS and Windows usually do. If that can't be found out, it reports true.
func IgnoresCase(dir string) bool {
	if _, err := Stat(dir); err != nil {
		return true
	}
	_, err := Stat(filepath.Join(filepath.Dir(dir), strings.ToUpper(filepath.Base(dir))))
	return !os.IsNotExist(err)
}
