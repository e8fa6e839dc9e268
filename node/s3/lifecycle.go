package s3

import (
	"cmp"
	"context"
	"strings"

	"github.com/minio/minio-go/v7/pkg/lifecycle"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
)

// ExpiringRule implements [bucket.Lifecycle]. A store that has no rules, or doesn't show them, has none that we know of.
func (s *store) ExpiringRule(ctx context.Context, folder string) (id string, _ error) {
	err := s.do(ctx, func(ctx context.Context) error {
		rules, err := s.client.GetBucketLifecycle(ctx, s.Bucket)
		if err != nil {
			return err
		}
		for i := range rules.Rules {
			if r := &rules.Rules[i]; takesAway(r, s.Prefix+folder) {
				id = cmp.Or(r.ID, "without a name")
			}
		}
		return nil
	})
	if bucket.IsOutage(err) && !strings.Contains(err.Error(), "NotImplemented") {
		return "", err
	}
	return id, nil
}

// takesAway reports whether a rule may delete current objects in a folder, or move them to where they can't be read.
func takesAway(r *lifecycle.Rule, folder string) bool {
	prefix := cmp.Or(r.Prefix, r.RuleFilter.Prefix, r.RuleFilter.And.Prefix)
	needsTags := !r.RuleFilter.Tag.IsEmpty() || len(r.RuleFilter.And.Tags) > 0 // our objects have none
	overlaps := strings.HasPrefix(folder, prefix) || strings.HasPrefix(prefix, folder)
	expires := !r.Expiration.IsDaysNull() || !r.Expiration.IsDateNull()
	freezes := r.Transition.StorageClass == "GLACIER" || r.Transition.StorageClass == "DEEP_ARCHIVE"
	return r.Status == "Enabled" && !needsTags && overlaps && (expires || freezes)
}
