package kafka

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkatest"
)

func TestClientWithTooNewAVersionAsksAgainAndSeesTheFeatures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		socket := connect(t, serverWithoutNode(nil))
		ask := func(version, answerVersion int16) *kmsg.ApiVersionsResponse {
			socket.Write(kafkatest.Frames(&kmsg.ApiVersionsRequest{Version: version}))
			answer, err := kafkatest.ReadAnswer(socket, &kmsg.ApiVersionsRequest{Version: answerVersion})
			if err != nil {
				t.Fatal(err)
			}
			return answer.(*kmsg.ApiVersionsResponse)
		}
		refusal := ask(5, 0)
		if refusal.ErrorCode != kerr.UnsupportedVersion.Code || len(refusal.ApiKeys) != 1 || refusal.ApiKeys[0].ApiKey != kmsg.ApiVersions.Int16() {
			t.Fatalf("too new a request gets %+v", refusal)
		}
		newest := refusal.ApiKeys[0].MaxVersion
		if features := ask(newest, newest).FinalizedFeatures; len(features) != 1 || features[0].Name != "transaction.version" || features[0].MaxVersionLevel != 2 {
			t.Errorf("the features are %+v", features)
		}
	})
}
