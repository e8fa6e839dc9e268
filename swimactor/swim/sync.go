package swim

import (
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
)

// syncPartBytes is the size above which a list of records is split into several
// messages.
const syncPartBytes = 64 << 10

// bulkUpdates is the number of records in one message above which live members are not
// gossiped further: so many differences spread faster by synchronisation.
const bulkUpdates = 32

// equalAcksMax is the number of acks in a row with an equal digest after which this node
// stops gossiping about live members: the others know them. It is high enough for a
// refutation to be sent as often as retransmitLimit allows.
const equalAcksMax = 10

// syncer compares and exchanges member tables with other members.
type syncer struct {
	core        *Core
	timer       *timer
	pause       time.Duration
	digestPause time.Duration
	skipped     int // synchronisations skipped in a row because acks carried an equal digest
	last        time.Duration
}

// missingFromDigest reports whether an update is not covered by the digest, which
// contains the generation and incarnation of live members. Only such updates remain in
// the queue after equalAcksMax equal digests. Otherwise the seed of a cold start of N
// nodes would gossip N records to members that have them all, for 67 s at N=1,000.
func missingFromDigest(u *Update) bool { return u.State != Alive || u.Replaces != "" }

// syncsSkippedMax is the number of synchronisations in a row that may be skipped because
// acks have already compared the digests.
const syncsSkippedMax = 3

// next synchronises with a random member. It skips up to syncsSkippedMax
// synchronisations if an ack since the last one carried an equal digest, because
// comparing digests is the first step of a synchronisation.
func (s *syncer) next(now time.Duration) {
	s.pause = backoff.Policy{Max: s.core.cfg.SyncInterval}.After(s.pause)
	s.timer = s.core.timers.add(now+s.core.jitter(s.pause), false, s.next)
	s.core.verifier.refreshSignature(now)
	if s.core.equalAcks > 0 && s.skipped < syncsSkippedMax && s.pause == s.core.cfg.SyncInterval {
		s.skipped++
		return
	}
	s.skipped = 0
	if peers := s.core.randomLive(1, nil); len(peers) > 0 {
		s.start(now, peers[0].rec.Peer(), false)
	}
}

// start opens a synchronisation:
//
//	us                              them
//	SyncRequest{digest}      ─▶
//	                         ◀─     SyncEqual, or SyncBuckets{64 digests}
//	SyncSummary{members}     ─▶
//	                         ◀─     SyncRecords{records, wants}
//	SyncRecords{records}     ─▶
//
// Neither side keeps state between the steps. A joining node receives all records in
// response to its request.
func (s *syncer) start(now time.Duration, to Peer, join bool) {
	s.core.stats.Syncs++
	s.last = now
	s.core.send(to, Stream, &SyncRequest{Cluster: s.core.cfg.ClusterID, Digest: s.core.digest, Join: join, Self: s.core.self.rec, Certificate: s.core.self.certificate}, 0)
}

// shortenInterval shortens the interval after a difference was found, because there may be more.
func (s *syncer) shortenInterval(now time.Duration) {
	s.pause = max(s.core.cfg.ProtocolPeriod/4, time.Millisecond)
	s.digestPause = 2 * s.core.cfg.ProtocolPeriod
	if at := now + s.core.jitter(2*s.pause); s.timer != nil && at < s.timer.at {
		s.core.timers.move(s.timer, at)
	}
}

// compareDigest synchronises with a peer whose digest differs, unless gossip in flight
// explains the difference. If the difference persists, the interval between attempts
// grows.
func (s *syncer) compareDigest(now time.Duration, from Peer, msg *Ack) {
	if msg.Digest == s.core.digest {
		s.digestPause = 2 * s.core.cfg.ProtocolPeriod
		if s.core.equalAcks++; s.core.equalAcks >= equalAcksMax {
			s.core.gossiper.queue.retain(missingFromDigest)
			s.core.gossiper.largeQueue.retain(missingFromDigest)
		}
		return
	}
	s.core.equalAcks = 0
	if s.core.gossiper.queue.len()+s.core.gossiper.largeQueue.len()+len(msg.Updates) == 0 && now-s.last >= s.digestPause && s.core.leave == nil {
		s.digestPause = backoff.Policy{Max: s.core.cfg.SyncInterval}.After(s.digestPause)
		s.start(now, from, false)
	}
}

// onSyncRequest checks and applies the sender's record before it answers.
func (s *syncer) onSyncRequest(now time.Duration, from Peer, msg *SyncRequest) {
	if msg.Cluster != s.core.cfg.ClusterID {
		s.core.stats.Refused.Cluster++
		return
	}
	self := msg.Self
	if self == nil || self.ID != from.ID || self.Left {
		s.core.stats.Refused.Malformed++
		return
	}
	s.core.verifier.addCertificates(msg.Certificate)
	s.core.apply(now, from, &Update{
		ID: self.ID, Generation: self.Generation, Incarnation: self.Incarnation, State: Alive, Record: self,
	}, synced)
	m, known := s.core.byID[from.ID]
	if !known || m.rec.DirectoryID != self.DirectoryID {
		return
	}
	if m.state != Alive {
		s.core.send(from, Stream, &SyncRecords{Updates: []Update{newUpdate(m, true)}}, 0)
	}
	switch {
	case msg.Join:
		s.sendRecords(from, s.liveUpdates(), nil)
	case msg.Digest == s.core.digest:
		s.core.send(from, Stream, &SyncEqual{Digest: s.core.digest}, 0)
	default:
		s.core.send(from, Stream, &SyncBuckets{Digests: slices.Clone(s.core.digests[:])}, 0)
	}
}

// liveUpdates returns the updates for all live members.
func (s *syncer) liveUpdates() []signedUpdate {
	all := make([]signedUpdate, 0, s.core.liveCount())
	for _, bucket := range s.core.buckets {
		for _, m := range bucket {
			if m.state.live() {
				all = append(all, signedUpdate{newUpdate(m, true), m.certificate})
			}
		}
	}
	return all
}

// onSyncEqual ends a synchronisation without differences.
func (s *syncer) onSyncEqual() { s.core.joiner.resetBackoff() }

// onSyncBuckets sends this node's members in the buckets that differ.
func (s *syncer) onSyncBuckets(to Peer, msg *SyncBuckets) {
	if len(msg.Digests) != digestBuckets {
		s.core.stats.Refused.Malformed++
		return
	}
	s.core.stats.SyncsDiffering++
	summary := &SyncSummary{}
	for b, theirs := range msg.Digests {
		if theirs == s.core.digests[b] {
			continue
		}
		summary.Buckets = append(summary.Buckets, uint32(b))
		for _, m := range s.core.buckets[b] {
			summary.Entries = append(summary.Entries, Summary{
				ID: m.rec.ID, Generation: m.rec.Generation, Incarnation: m.rec.Incarnation, State: m.state,
			})
		}
	}
	s.core.send(to, Stream, summary, 0)
}

// onSyncSummary sends the records that the other side lacks and requests those that this
// node lacks.
func (s *syncer) onSyncSummary(to Peer, msg *SyncSummary) {
	if len(msg.Entries) > s.core.cfg.MembersMax || len(msg.Buckets) > digestBuckets {
		s.core.stats.Refused.Malformed++
		return
	}
	var updates []signedUpdate
	var wants []uint64
	listed := make(map[uint64]struct{}, len(msg.Entries))
	for _, e := range msg.Entries {
		listed[e.ID] = struct{}{}
		m, known := s.core.byID[e.ID]
		if !known {
			if e.State.live() {
				wants = append(wants, e.ID)
			}
			continue
		}
		order := compareVersion(e.Generation, e.Incarnation, m.rec.Generation, m.rec.Incarnation)
		switch {
		case order > 0 || order == 0 && e.State > m.state:
			wants = append(wants, e.ID)
		case order < 0 || e.State < m.state:
			updates = append(updates, signedUpdate{newUpdate(m, true), nil})
		}
	}
	var seen [digestBuckets]bool
	for _, b := range msg.Buckets {
		if b >= digestBuckets || seen[b] {
			s.core.stats.Refused.Malformed++
			continue
		}
		seen[b] = true
		for _, m := range s.core.buckets[b] {
			if _, ok := listed[m.rec.ID]; !ok && m.state.live() {
				updates = append(updates, signedUpdate{newUpdate(m, true), m.certificate})
			}
		}
	}
	s.sendRecords(to, updates, wants)
}

// onSyncRecords applies the received updates and sends the requested records.
func (s *syncer) onSyncRecords(now time.Duration, from Peer, msg *SyncRecords) {
	if len(msg.Wants) > s.core.cfg.MembersMax {
		s.core.stats.Refused.Malformed++
		return
	}
	s.core.verifier.addCertificates(msg.Certificates...)
	how := synced
	if len(msg.Updates) > bulkUpdates {
		how = inBulk
	}
	changed := false
	for i := range msg.Updates {
		changed = s.core.apply(now, from, &msg.Updates[i], how) || changed
	}
	if changed {
		s.shortenInterval(now)
	}
	if len(msg.Wants) > 0 {
		updates := make([]signedUpdate, 0, len(msg.Wants))
		for _, id := range msg.Wants {
			if m, ok := s.core.byID[id]; ok {
				updates = append(updates, signedUpdate{newUpdate(m, true), m.certificate})
			}
		}
		s.sendRecords(from, updates, nil)
	}
	if msg.Last {
		s.core.joiner.resetBackoff()
	}
}

// signedUpdate is an update with the certificate that verifies its record, or nil if the receiver has it.
type signedUpdate struct {
	update      Update
	certificate []byte
}

// sendRecords sends updates in parts of bounded size, with wants in the last part.
func (s *syncer) sendRecords(to Peer, updates []signedUpdate, wants []uint64) {
	part, bytes := &SyncRecords{}, 0
	for i := range updates {
		p := &updates[i]
		size := p.update.bytes() + bytesField(len(p.certificate))
		if bytes+size > syncPartBytes && len(part.Updates) > 0 {
			s.core.send(to, Stream, part, 0)
			part, bytes = &SyncRecords{}, 0
		}
		bytes += size
		part.Updates = append(part.Updates, p.update)
		if p.certificate != nil {
			part.Certificates = append(part.Certificates, p.certificate)
		}
	}
	part.Wants, part.Last = wants, true
	s.core.send(to, Stream, part, 0)
}
