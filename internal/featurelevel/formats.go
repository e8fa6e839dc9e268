package featurelevel

// Formats names what the level Latest stores and earlier releases can't read. A data directory records these names when
// its cluster reaches the level. A release that doesn't know the level refuses the directory, and shows them.
//
// That record is the only guard that a new format needs. Write the format only at its level, and add a line here.
func Formats() []string {
	return []string{
		"logs that start inside a batch",
		"logs that rely on the roster of their journal",
		"logs with an archive",
	}
}
