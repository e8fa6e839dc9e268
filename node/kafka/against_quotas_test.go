//go:build long

package kafka_test

import "github.com/twmb/franz-go/pkg/kmsg"

func init() { scripts["quotas"] = quotasScript }

// quotasScript uses a user of the node's token file, because only one that exists can have a quota here.
func quotasScript(s *side) {
	const user = "limited"
	type change = kmsg.AlterClientQuotasRequestEntryOp
	alter := func(label string, onlyCheck bool, changes ...change) {
		entity := []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: new(user)}}
		entries := []kmsg.AlterClientQuotasRequestEntry{{Entity: entity, Ops: changes}}
		s.ask(label, &kmsg.AlterClientQuotasRequest{Entries: entries, ValidateOnly: onlyCheck})
	}
	filter := func(entity string, match kmsg.QuotasMatchType, name *string) *kmsg.DescribeClientQuotasRequest {
		components := []kmsg.DescribeClientQuotasRequestComponent{{EntityType: entity, MatchType: match, Match: name}}
		return &kmsg.DescribeClientQuotasRequest{Components: components, Strict: true}
	}
	awaitQuotas := func(count int) {
		s.until("the quotas have changed", func() bool {
			answer, _ := s.try(filter("user", kmsg.QuotasMatchTypeAny, nil)).(*kmsg.DescribeClientQuotasResponse)
			return answer != nil && len(answer.Entries) == count
		})
	}

	alter("only a check", true, change{Key: "consumer_byte_rate", Value: 1000})
	alter("a fraction", false, change{Key: "consumer_byte_rate", Value: 1000.5})
	alter("a negative rate", false, change{Key: "consumer_byte_rate", Value: -1})
	alter("an unknown quota", false, change{Key: "speed", Value: 1})
	alter("a rate", false, change{Key: "producer_byte_rate", Value: 1e6})
	awaitQuotas(1)
	s.ask("the user", filter("user", kmsg.QuotasMatchTypeExact, new(user)))
	s.ask("another user", filter("user", kmsg.QuotasMatchTypeExact, new("other")))
	s.ask("any user", filter("user", kmsg.QuotasMatchTypeAny, nil))
	s.ask("the default user", filter("user", kmsg.QuotasMatchTypeDefault, nil))
	s.ask("any client id", filter("client-id", kmsg.QuotasMatchTypeAny, nil))
	s.ask("no filter", &kmsg.DescribeClientQuotasRequest{})
	alter("a removal", false, change{Key: "producer_byte_rate", Remove: true})
	awaitQuotas(0)
	s.ask("all SCRAM credentials", &kmsg.DescribeUserSCRAMCredentialsRequest{})
	named := []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: user}}
	s.ask("the user's SCRAM credentials", &kmsg.DescribeUserSCRAMCredentialsRequest{Users: named})
}
