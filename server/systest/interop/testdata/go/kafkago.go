package main

import (
	"context"

	"github.com/segmentio/kafka-go"
)

func runKafkaGo(ctx context.Context) {
	if action == "count" {
		transport := &kafka.Transport{}
		configure("Transport", transport)
		writer := &kafka.Writer{
			Addr: kafka.TCP(brokers...), Topic: topic, Transport: transport,
			RequiredAcks: kafka.RequireAll, BatchSize: 1,
		}
		configure("Writer", writer)
		count(func(value []byte) error { return writer.WriteMessages(ctx, kafka.Message{Value: value}) })
	}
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
	dialer := *kafka.DefaultDialer
	configure("Dialer", &dialer)
	config := kafka.ReaderConfig{Brokers: brokers, GroupID: topic, Topic: topic, Dialer: &dialer}
	if properties["isolation.level"] == "read_committed" {
		config.IsolationLevel = kafka.ReadCommitted
	}
	configure("ReaderConfig", &config)
	reader := kafka.NewReader(config)
	for ctx.Err() == nil {
		// ReadMessage would drop a message whose commit fails.
		m, err := reader.FetchMessage(ctx)
		if err == nil {
			show(m.Key, m.Value)
			err = reader.CommitMessages(ctx, m)
		}
		check(err)
	}
	check(reader.Close())
}
