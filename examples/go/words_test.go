package words

import (
	"context"
	"slices"
	"testing"
	"time"

	"dohle"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestProducerRetriesUntilTheLeaderAccepts(t *testing.T) {
	server := dohle.Start(t, dohle.Options{Topics: map[string]int{"words": 3}})
	rule, err := server.Fault("Produce", dohle.Keys{"error": "NOT_ENOUGH_REPLICAS", "times": 1})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	from := map[string]map[int32]kgo.Offset{"words": {2: kgo.NewOffset().AtStart()}}
	client, err := kgo.NewClient(kgo.SeedBrokers(server.Brokers()...), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ConsumePartitions(from))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	words := []string{"jackdaw", "jackfruit", "jackpot"}
	for _, word := range words {
		record := &kgo.Record{Topic: "words", Partition: 2, Value: []byte(word)}
		if err := client.ProduceSync(ctx, record).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	var got []string
	for len(got) < len(words) && ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if !slices.Equal(got, words) {
		t.Fatalf("got %q, not %q", got, words)
	}
	if fired, err := rule.Fired(); fired != 1 {
		t.Fatalf("the rule fired %d times (error: %v)", fired, err)
	}
}
