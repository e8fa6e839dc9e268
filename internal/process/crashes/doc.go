// Package crashes finds the work that keeps ending its node's process, so that it can be set aside.
//
// Go can't recover from a stack overflow, from running out of memory, from os.Exit, or from a panic on
// another goroutine. The next leader would run the same input and die too. A [Guard] ends that in steps:
//
//  1. Normally it does nothing. Its file only says that the process is running.
//  2. A process that finds this file, under the same boot id, knows that its predecessor has died. It tells
//     the other nodes, and all of them are alert for an hour: they note in their files what is running.
//  3. A piece of work that was open at two deaths is a suspect, and its next run is a trial. Trials don't
//     overlap, and no activity begins during one.
//  4. A death during a trial is blamed on the suspect, unless other work may have caused it. After three
//     such deaths in the cluster, the piece is set aside.
//
// That is proof only if each death came in the first moment of a turn or a command. Anything that runs for longer, or
// has returned, may just have been there when other code ended the process. It is [Suspected], and must not fail for good.
//
// A piece is acquitted when it is done, or has run for much longer than it had at any death.
//
// Each node counts only its own deaths, and announces its counts to the others, which add them up. Nothing
// goes through a log, because a partition whose leaders keep dying commits nothing.
//
// The file is never synced. It outlives the process in the page cache, and after a power failure it has
// another boot id and is ignored. A SIGKILL leaves the same file as os.Exit does, so only the circumstances tell them
// apart: how often the same piece was open, for how long it had run, and whether memory was running away.
package crashes
