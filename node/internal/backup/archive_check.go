package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/backups/archive"
	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
	"github.com/hupe1980/rivven-cluster/internal/backups/logcopy"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
)

const (
	// samplesPerCheck is about the number of extents that a check downloads, and extentsPerGap the most that it reads of
	// a gap whose objects are back.
	samplesPerCheck, extentsPerGap = 32, 64
	// uploadTime is how long a section that no index lists is taken for one whose upload is just ending.
	uploadTime = time.Minute
)

// archiveCheck compares all archives with listings of the destination, and reads a sample. It is also all that ever
// deletes sections. It runs on the writer of the points, beside the attempts.
type archiveCheck struct {
	*task
	state *archive.State
	// marked takes all requests. A listing of an unmounted directory would show losses, and neither claims nor heirs.
	marked bucket.Bucket
	// owners has the clusters whose archives are at this destination, and deletable those in whose folders it may delete.
	owners, deletable []string
	// oldest has the manifests that bound what all kept points need. It is empty if that is unknown.
	oldest []keptPoint
	result archive.Check
}

type keptPoint struct {
	ticket uint64
	logs   map[logcopy.Key]*logcopy.Archive
}

// logResult is what the check has found for one log.
type logResult struct {
	bytes  map[string]int64
	strays []string
}

func (k *archiveCheck) run(ctx context.Context) {
	_ = k.insist(ctx, func() error { return k.checkAll(ctx) })
}

func (k *archiveCheck) noteError(ctx context.Context, text string) error {
	return k.updateState(ctx, func(s *archive.State) { s.Check.Error = text })
}

func (k *archiveCheck) checkAll(ctx context.Context) error {
	for _, step := range []func(context.Context) error{
		k.begin, k.verifyCopy, k.findOwners, k.readOldest, k.checkLogs, k.findStrayFolders, k.finish,
	} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (k *archiveCheck) begin(ctx context.Context) error {
	n, _, err := k.c.readNote(ctx)
	if err != nil {
		return err
	}
	k.note, k.result = *n, archive.Check{}
	err = k.do(ctx, func() error {
		if !k.scheduler.mayCheck(n) {
			return errSuperseded
		}
		k.result.Began = k.scheduler.elapsedAt(n.newest(), k.c.env.Boot())
		return nil
	})
	if err == nil {
		err = k.c.catchUp(ctx)
	}
	if err != nil {
		return err
	}
	// A wish that comes from now on gets another check. If this one is given up, the next writer finds it overdue.
	err = k.updateState(ctx, func(s *archive.State) { s.CheckWanted, s.Check.Began = false, 0 })
	k.state = k.c.archives.State()
	if err != nil {
		return err
	}
	k.marked = k.markedBy(k.state)
	return archive.CheckMarker(ctx, k.retrying(), k.state.Owner, k.state.Marker)
}

// verifyCopy moves the archive to this node's destination once that has all sections that the disks may have dropped.
// The others are uploaded again if they are missing.
func (k *archiveCheck) verifyCopy(ctx context.Context) error {
	to := k.settings().To
	if k.state.To == to {
		return nil
	}
	logs, owners := k.c.archives.Logs(), append(slices.Clone(k.state.Adopted), k.state.Owner)
	err := cmp.Or(k.c.each(ctx, len(logs), archivesAtOnce, func(i int) error {
		survey, err := k.readerOf(k.marked, logs[i]).Survey(ctx, 0, owners)
		if err != nil {
			return err
		}
		for _, loss := range survey.Losses {
			isBorrowed := loss.Owner != "" && !slices.Contains(owners, loss.Owner)
			if !isBorrowed && loss.From.Offset < logs[i].Released && logs[i].IsNews(loss.Gap()) {
				return fmt.Errorf("the copy at the new destination isn't complete: %v: %w", logs[i].Key, loss)
			}
		}
		return nil
	})...)
	if err != nil {
		return err
	}
	err = k.updateState(ctx, func(s *archive.State) {
		if s.Marker == k.state.Marker {
			s.To, s.Pause, s.SeenBy = to, "", []uint64{k.c.cfg.NodeID}
		}
	})
	k.state = k.c.archives.State()
	return err
}

// findOwners decides in which folders the check lists and deletes.
func (k *archiveCheck) findOwners(ctx context.Context) error {
	own := k.state.Owner
	_, claimedBy, err := archive.Markers(ctx, k.marked, own)
	if err != nil {
		return err
	}
	k.owners, k.deletable, k.result.ClaimedBy = []string{own}, []string{own}, claimedBy
	for _, owner := range k.c.archives.Keys().Ancestors(own) {
		if err := k.lookAtAncestor(ctx, owner); err != nil {
			return err
		}
	}
	if len(claimedBy) > 0 {
		k.deletable = nil
	}
	return nil
}

func (k *archiveCheck) lookAtAncestor(ctx context.Context, owner string) error {
	isHere, _, err := archive.Markers(ctx, k.marked, owner)
	if err != nil || !isHere {
		return err
	}
	k.owners = append(k.owners, owner)
	if !slices.Contains(k.state.Adopted, owner) {
		runs, err := archive.WritesPoints(ctx, k.marked, owner, k.c.env.Now(), k.Every)
		if !runs {
			k.result.Abandoned = append(k.result.Abandoned, owner)
		}
		return err
	}
	heirs, err := archive.Heirs(ctx, k.marked, owner)
	isSpared := false
	for i := 0; i < len(heirs) && err == nil; i++ {
		var kept []points.Point
		if heirs[i] != k.state.Owner {
			kept, err = points.Manifests(ctx, k.marked, heirs[i], 0)
		}
		isSpared = isSpared || len(kept) > 0
		if len(kept) > 0 && !slices.Contains(k.result.SparedFor, heirs[i]) {
			k.result.SparedFor = append(k.result.SparedFor, heirs[i])
		}
	}
	if !isSpared {
		k.deletable = append(k.deletable, owner)
	}
	return err
}

// readOldest reads the oldest kept point, and the complete one that has outlived it. An index's start and generation
// never fall, so those two bound what all others need.
func (k *archiveCheck) readOldest(ctx context.Context) error {
	k.oldest = nil
	newest := k.note.newest()
	kept, err := points.Kept(ctx, k.marked, k.note.Series, newest)
	if err != nil || kept[0].Previous >= max(newest.Oldest, 1) { // an earlier one is lost or elsewhere, and may come back
		return err
	}
	bounds := kept[:1:1]
	if outlived := newest.Outlived(); outlived != 0 {
		found, err := points.Manifests(ctx, k.marked, k.note.Series, outlived)
		if err != nil || len(found) == 0 || found[0].Ticket != outlived {
			return err
		}
		bounds = append(bounds, found[0])
	}
	var oldest []keptPoint
	for _, p := range bounds {
		r, err := points.Open(ctx, k.marked, p)
		if cannotContinue(err) { // it may just have expired
			return nil
		}
		if err != nil {
			return err
		}
		logs := map[logcopy.Key]*logcopy.Archive{}
		for _, l := range r.Logs {
			logs[l.Key] = cmp.Or(l.Archive, &logcopy.Archive{})
		}
		oldest = append(oldest, keptPoint{p.Ticket, logs})
	}
	k.oldest = oldest
	return nil
}

// keptOf returns nil if the kept points are unknown. One that lacks the log says nothing about the later ones.
func (k *archiveCheck) keptOf(key logcopy.Key) (kept *archive.Kept) {
	for _, p := range k.oldest {
		a := cmp.Or(p.logs[key], &logcopy.Archive{})
		kept = cmp.Or(kept, &archive.Kept{Start: a.Start, Generation: a.Generation})
		kept.Start = min(kept.Start, a.Start)
		kept.Generation = min(kept.Generation, a.Generation)
	}
	return kept
}

// isForgotten reports whether no kept point has a deleted topic.
func (k *archiveCheck) isForgotten(l archive.Log) bool {
	mayHave := func(p keptPoint) bool { return p.ticket <= l.DeletedAt || p.logs[l.Key] != nil }
	return l.DeletedAt != 0 && len(k.oldest) > 0 && !slices.ContainsFunc(k.oldest, mayHave) && !k.c.archives.HasTopic(l.Key)
}

func (k *archiveCheck) checkLogs(ctx context.Context) error {
	logs := k.c.archives.Logs()
	results := make([]logResult, len(logs))
	err := cmp.Or(k.c.each(ctx, len(logs), archivesAtOnce, func(i int) (err error) {
		switch l := logs[i]; {
		case l.Err != nil:
			err = l.Err
		case l.IsPurged || k.isForgotten(l) && len(k.result.ClaimedBy)+len(k.result.SparedFor) == 0:
			err = k.purge(ctx, l)
		default:
			results[i], err = k.checkLog(ctx, l, len(logs))
		}
		if err != nil && !errors.Is(err, archive.ErrChanged) {
			return fmt.Errorf("%v: %w", logs[i].Key, err)
		}
		return nil
	})...)
	if err != nil { // one log must not keep the others from being checked
		k.result.Error = oneLine(err)
	}
	for _, owner := range k.c.archives.Keys().Ancestors(k.state.Owner) {
		var bytes int64
		for _, r := range results {
			bytes += r.bytes[owner]
		}
		if !slices.Contains(k.state.Adopted, owner) {
			k.result.BorrowedBytes += bytes
		}
		if bytes > 0 && !slices.Contains(k.owners, owner) {
			k.result.Absent = append(k.result.Absent, owner)
		}
	}
	for _, r := range results {
		k.addStrays(r.strays)
	}
	return ctx.Err()
}

func (k *archiveCheck) addStrays(paths []string) {
	if len(paths) > 0 {
		k.result.Strays += len(paths)
		k.result.Stray = cmp.Or(k.result.Stray, paths[0])
	}
}

func (k *archiveCheck) checkLog(ctx context.Context, l archive.Log, logs int) (logResult, error) {
	r := k.readerOf(k.marked, l)
	survey, err := r.Survey(ctx, 0, k.owners)
	if err != nil {
		return logResult{}, err
	}
	losses, err := k.readSome(ctx, l, survey.Losses, logs)
	if err != nil {
		return logResult{}, err
	}
	survey.Losses = losses
	hasAll := len(k.owners) == len(k.c.archives.Keys().Ancestors(k.state.Owner))+1
	certain := slices.DeleteFunc(slices.Clone(losses), func(loss *archive.LossError) bool {
		return !hasAll && !slices.Contains(k.owners, loss.Owner)
	})
	if err := k.noteLosses(ctx, l, certain); err != nil {
		return logResult{}, err
	}
	strays, err := k.deleteUnlisted(ctx, l, survey)
	return logResult{bytes: survey.Bytes, strays: strays}, err
}

// readSome adds to the losses that a listing has shown. It may read a sample, and ends the gaps that can be read again.
func (k *archiveCheck) readSome(
	ctx context.Context, l archive.Log, losses []*archive.LossError, logs int,
) ([]*archive.LossError, error) {
	r := k.readerOf(k.marked, l)
	verify := func(from, to uint64, extents int) (isIntact bool, _ error) {
		err := r.Verify(ctx, from, to, extents)
		if loss, isLost := errors.AsType[*archive.LossError](err); isLost {
			losses = append(losses, loss)
			return false, nil
		}
		return err == nil, err
	}
	for _, g := range l.OpenGaps() {
		overlaps := func(loss *archive.LossError) bool { return loss.From.Offset < g.End.Offset && g.From < loss.End.Offset }
		if slices.ContainsFunc(losses, overlaps) {
			continue
		}
		isIntact, err := verify(g.From, g.End.Offset, extentsPerGap)
		if isIntact {
			err = k.c.archives.Update(ctx, l.Key, archive.Fence{}, func(x *archive.Index) error {
				x.Gaps = slices.DeleteFunc(x.Gaps, func(other archive.Gap) bool { return other == g })
				return nil
			})
		}
		if err != nil {
			return nil, err
		}
	}
	if !l.HasSections() || k.c.newID()%uint64(logs) >= samplesPerCheck {
		return losses, nil
	}
	offset := l.Start + k.c.newID()%(l.End.Offset-l.Start)
	_, err := verify(offset, offset+1, 1)
	return losses, err
}

// deleteUnlisted returns the paths of the objects that it keeps although nothing needs them.
func (k *archiveCheck) deleteUnlisted(ctx context.Context, l archive.Log, survey *archive.Survey) (strays []string, _ error) {
	var doomed []string
	kept, hasSpare := k.keptOf(l.Key), false
	for i := range survey.Unlisted {
		o := &survey.Unlisted[i]
		age := time.Duration(k.c.env.Now().UnixMilli()-o.SealedMs) * time.Millisecond
		switch verdict := survey.Judge(o, l.Index, kept); {
		case !slices.Contains(k.deletable, o.Owner):
		case verdict == archive.Delete:
			doomed = append(doomed, o.Path(l.Key))
			hasSpare = hasSpare || o.End.Offset > kept.Start
		case verdict == archive.Keep && (o.SealedMs == archive.UnknownMs || age.Abs() > uploadTime):
			strays = append(strays, o.Path(l.Key))
		}
	}
	strays = append(strays, survey.Foreign...)
	if len(doomed) == 0 {
		return strays, nil
	}
	if hasSpare { // after a cut since this index was read, they could be the sections that have taken its place
		err := k.c.archives.Update(ctx, l.Key, archive.Fence{}, func(x *archive.Index) error {
			if x.Generation != l.Generation || len(x.Gaps) > 0 {
				return archive.ErrChanged
			}
			x.Sweeps++
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return strays, k.marked.Delete(ctx, doomed)
}

// purge deletes the objects of a deleted topic, and then its index. It lists them first: once the index is gone, the topic
// may be adopted again, and get new ones.
func (k *archiveCheck) purge(ctx context.Context, l archive.Log) error {
	var doomed []string
	for _, owner := range k.deletable {
		paths, err := k.objectsIn(ctx, archive.FolderOf(owner, l.Key))
		if err != nil {
			return err
		}
		doomed = append(doomed, paths...)
	}
	revision, err := k.c.archives.Purge(ctx, l)
	if err == nil && len(doomed) > 0 {
		err = k.marked.Delete(ctx, doomed)
	}
	if err != nil {
		return err
	}
	return k.c.archives.Remove(ctx, l.Key, revision)
}

func (k *archiveCheck) objectsIn(ctx context.Context, folder string) (paths []string, _ error) {
	listed, err := k.marked.List(ctx, folder, "")
	for _, o := range listed {
		paths = append(paths, folder+o.Name)
	}
	return paths, err
}

// findStrayFolders counts the objects of logs that have no index, such as those of a topic that a restore has forgotten.
func (k *archiveCheck) findStrayFolders(ctx context.Context) error {
	for _, owner := range k.deletable {
		topics, err := archive.Subfolders(ctx, k.marked, archive.Folder+owner+"/")
		for i := 0; i < len(topics) && err == nil; i++ {
			err = k.findStraysOf(ctx, owner, topics[i])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (k *archiveCheck) findStraysOf(ctx context.Context, owner, topicID string) error {
	folder := archive.Folder + owner + "/" + topicID + "/"
	partitions, err := archive.Subfolders(ctx, k.marked, folder)
	for i := 0; i < len(partitions) && err == nil; i++ {
		number, bad := strconv.ParseUint(partitions[i], 10, 32)
		if bad == nil && k.c.archives.IndexAt(archive.IndexKey(topicID, uint32(number))) != nil {
			continue
		}
		var paths []string
		paths, err = k.objectsIn(ctx, folder+partitions[i]+"/")
		k.addStrays(paths)
	}
	return err
}

func (k *archiveCheck) finish(ctx context.Context) error {
	rule, err := k.expiringRule(ctx, k.state.Owner)
	if err != nil {
		return err
	}
	k.result.Began, k.result.Ended = max(k.result.Began, 1), k.c.env.Now().Unix()
	return k.updateState(ctx, func(s *archive.State) {
		s.Check, s.Rule = k.result, rule
		if !slices.Equal(s.Adopted, k.state.Adopted) {
			s.Check.ForgetBorrowing()
		}
		s.SavedKeys = "" // the next point looks whether they are still there
	})
}
