package main

import (
	"context"

	"github.com/IBM/sarama"
)

func runSarama(ctx context.Context) {
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	if properties["isolation.level"] == "read_committed" {
		config.Consumer.IsolationLevel = sarama.ReadCommitted
	}
	config.RackID = properties["client.rack"]
	configure("Config", config)
	switch action {
	case "count":
		config.Producer.RequiredAcks = sarama.WaitForAll
		producer, err := sarama.NewSyncProducer(brokers, config)
		check(err)
		count(func(value []byte) error {
			_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Value: sarama.ByteEncoder(value)})
			return err
		})
	case "produce":
		producer, err := sarama.NewSyncProducer(brokers, config)
		check(err)
		var messages []*sarama.ProducerMessage
		for _, line := range lines() {
			messages = append(messages, saramaMessage(line[0], line[1]))
		}
		check(producer.SendMessages(messages))
		check(producer.Close())
	case "transact":
		saramaTransact(config)
	default:
		group, err := sarama.NewConsumerGroup(brokers, topic, config)
		check(err)
		for ctx.Err() == nil {
			check(group.Consume(ctx, []string{topic}, handler{}))
		}
		check(group.Close())
	}
}

func saramaMessage(key, value string) *sarama.ProducerMessage {
	return &sarama.ProducerMessage{Topic: topic, Key: sarama.StringEncoder(key), Value: sarama.StringEncoder(value)}
}

func saramaTransact(config *sarama.Config) {
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Transaction.ID = topic
	config.Net.MaxOpenRequests = 1
	producer, err := sarama.NewSyncProducer(brokers, config)
	check(err)
	for i, line := range lines() {
		check(producer.BeginTxn())
		for _, key := range line[1:] {
			_, _, err := producer.SendMessage(saramaMessage(key, line[0]))
			check(err)
		}
		check(producer.AddMessageToTxn(&sarama.ConsumerMessage{Topic: topic, Offset: int64(i)}, topic+"-input", nil))
		if line[0] == "commit" {
			check(producer.CommitTxn())
		} else {
			check(producer.AbortTxn())
		}
	}
	check(producer.Close())
}

type handler struct{}

func (handler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (handler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (handler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		show(m.Key, m.Value)
		session.MarkMessage(m, "")
	}
	return nil
}
