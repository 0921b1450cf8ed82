package main

import (
	"context"

	"github.com/segmentio/kafka-go"
)

func runKafkaGo(ctx context.Context) {
	if action == "produce" {
		writer := &kafka.Writer{Addr: kafka.TCP(brokers...), Topic: topic}
		var messages []kafka.Message
		for _, line := range lines() {
			messages = append(messages, kafka.Message{Key: []byte(line[0]), Value: []byte(line[1])})
		}
		check(writer.WriteMessages(ctx, messages...))
		check(writer.Close())
		return
	}
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: brokers, GroupID: topic, Topic: topic})
	for ctx.Err() == nil {
		m, err := reader.ReadMessage(ctx)
		check(err)
		if err == nil {
			show(m.Key, m.Value)
		}
	}
	check(reader.Close())
}
