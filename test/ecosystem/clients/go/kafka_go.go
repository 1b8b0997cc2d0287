// The agent of kafka-go, which only reads.
package main

import (
	"context"
	"time"

	"github.com/segmentio/kafka-go"
)

// Reads the partitions at the same time. A panic of the library ends the agent.
func readWithKafkaGo(a ask) (answer, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Second)
	defer cancel()
	messages := make(chan kafka.Message)
	for p := 0; p < a.Partitions; p++ {
		go func() {
			reader := kafka.NewReader(kafka.ReaderConfig{Brokers: []string{a.Address}, Topic: a.Topic, Partition: p, MaxWait: time.Second})
			defer reader.Close()
			for message, err := reader.ReadMessage(ctx); err == nil; message, err = reader.ReadMessage(ctx) {
				select {
				case messages <- message:
				case <-ctx.Done():
				}
			}
		}()
	}
	records := []record{}
	for len(records) < a.Count && ctx.Err() == nil {
		select {
		case m := <-messages:
			at := m.Time.UnixMilli()
			one := record{P: int32(m.Partition), O: m.Offset, K: text(m.Key), V: text(m.Value), H: [][2]string{}, T: &at}
			for _, h := range m.Headers {
				one.H = append(one.H, [2]string{h.Key, string(h.Value)})
			}
			records = append(records, one)
		case <-ctx.Done():
		}
	}
	return answer{"records": records}, nil
}
