package metadata

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
)

// Query answers GetTopic, ListTopics, GetKind, ListKinds, ListNodes, GetConfig, ListConfig, GetDigest and GetExport, and the queries of leases and locks. Errors: *consensus.Refusal.
func (s State) Query(request proto.Message) (proto.Message, error) {
	switch q := request.(type) {
	case *GetTopic:
		t := s.Topic(q.Name)
		if t == nil {
			return nil, refuse(ReasonNotFound, "topic %q does not exist", q.Name)
		}
		return s.topicView(t), nil
	case *ListTopics:
		return s.listTopics(q), nil
	case *GetKind:
		k := s.Kind(q.Name)
		if k == nil {
			return nil, refuse(ReasonNotFound, "kind %q does not exist", q.Name)
		}
		return s.kindView(k), nil
	case *ListKinds:
		return s.listKinds(q), nil
	case *ListNodes:
		return &NodeList{Nodes: slices.Collect(s.NodesAndClients())}, nil
	case *GetConfig:
		e := s.Config(q.Key)
		if e == nil {
			return nil, refuse(ReasonNotFound, "config key %q does not exist", q.Key)
		}
		return e, nil
	case *ListConfig:
		return s.listConfig(q), nil
	case *GetCoordination:
		return &CoordinationInfo{Record: s.Coordination(), MinFeatureLevel: s.MinFeatureLevel(), Leases: uint32(treeOf(s.leases).Len())}, nil
	case *CheckLeases:
		return s.checkLeases(q), nil
	case *GetLease:
		return s.getLease(q)
	case *ListLeases:
		return s.listLeases(q), nil
	case *GetLock:
		return s.lockView(q.Name, MaxPage), nil
	case *ListLocks:
		return s.listLocks(q), nil
	case *GetDigest:
		return &StateDigest{Digest: s.Digest()}, nil
	case *GetExport:
		return s.export(), nil
	}
	return nil, refuse(ReasonInvalid, "%T is not a query of the metadata", request)
}

// A list ends after this many partitions or bytes, and has More set.
const (
	maxPagePartitions = 20_000
	maxPageBytes      = 1 << 20
	maxPageSettings   = 256 << 10 // bytes
)

func pageSize(limit uint32) int {
	if limit == 0 || limit > MaxPage {
		return MaxPage
	}
	return int(limit)
}

func (s State) listTopics(q *ListTopics) *TopicList {
	list, partitions, settings := &TopicList{}, 0, 0
	for key, t := range treeOf(s.topics).From(name(max(q.Prefix, q.After))) {
		switch {
		case !strings.HasPrefix(string(key), q.Prefix):
			return list
		case string(key) <= q.After, !t.isComplete():
			continue
		case q.WithSetting != "" && !slices.ContainsFunc(t.Settings, func(s *TopicSetting) bool { return s.Key == q.WithSetting }):
			continue
		case len(list.Topics) == pageSize(q.Limit), partitions >= maxPagePartitions, settings >= maxPageSettings:
			list.More = true
			return list
		}
		list.Topics = append(list.Topics, s.topicView(t))
		partitions += int(t.Partitions)
		settings += settingBytes(t.Settings)
	}
	return list
}

func (s State) listKinds(q *ListKinds) *KindList {
	list, partitions, types := &KindList{}, 0, 0
	for key, k := range treeOf(s.kinds).From(name(q.After)) {
		if string(key) <= q.After {
			continue
		}
		if len(list.Kinds) == pageSize(q.Limit) || partitions >= maxPagePartitions || types >= maxPageSettings {
			list.More = true
			return list
		}
		view := s.kindView(k)
		list.Kinds = append(list.Kinds, view)
		types += len(k.AcceptedTypes)
		partitions += len(view.Partitions)
	}
	return list
}

func (s State) listConfig(q *ListConfig) *ConfigList {
	list, bytes := &ConfigList{}, 0
	for key, e := range treeOf(s.config).From(name(max(q.Prefix, q.After))) {
		switch {
		case !strings.HasPrefix(string(key), q.Prefix):
			return list
		case string(key) <= q.After:
			continue
		case len(list.Entries) == pageSize(q.Limit), bytes >= maxPageBytes:
			list.More = true
			return list
		}
		list.Entries = append(list.Entries, e)
		bytes += len(e.Key) + len(e.Value)
	}
	return list
}

func (s State) export() *Export {
	e := &Export{Digest: s.Digest(), EpochFloor: s.epochFloor}
	for _, t := range tables {
		t.export(s, e)
	}
	return e
}
