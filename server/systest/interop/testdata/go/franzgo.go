package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func runFranzGo(ctx context.Context) {
	opts := []kgo.Opt{kgo.SeedBrokers(brokers...), kgo.DefaultProduceTopic(topic)}
	if action == "consume" || action == "follow" {
		opts = append(opts, kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic))
	}
	for key, value := range properties {
		switch key {
		case "client.rack":
			opts = append(opts, kgo.Rack(value))
		case "isolation.level":
			if value == "read_committed" {
				opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
			}
		case "DialTimeout":
			opts = append(opts, kgo.DialTimeout(duration(value)))
		case "FetchMaxWait":
			opts = append(opts, kgo.FetchMaxWait(duration(value)))
		case "MetadataMinAge":
			opts = append(opts, kgo.MetadataMinAge(duration(value)))
		case "ProduceRequestTimeout":
			opts = append(opts, kgo.ProduceRequestTimeout(duration(value)))
		case "RequestTimeoutOverhead":
			opts = append(opts, kgo.RequestTimeoutOverhead(duration(value)))
		}
	}
	client, err := kgo.NewClient(append(opts, franzGoSecurity()...)...)
	check(err)
	defer client.Close()
	if action == "count" {
		count(func(value []byte) error { return client.ProduceSync(ctx, kgo.SliceRecord(value)).FirstErr() })
	}
	if action == "produce" {
		var records []*kgo.Record
		for _, line := range lines() {
			records = append(records, kgo.KeyStringRecord(line[0], line[1]))
		}
		check(client.ProduceSync(ctx, records...).FirstErr())
		return
	}
	for ctx.Err() == nil {
		fetches := client.PollFetches(ctx)
		check(fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { show(r.Key, r.Value) })
	}
}

func franzGoSecurity() []kgo.Opt {
	user, secret := properties["sasl.username"], properties["sasl.password"]
	if user == "" {
		return nil
	}
	ca, err := os.ReadFile(properties["ssl.ca.location"])
	check(err)
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(ca)
	return []kgo.Opt{kgo.DialTLSConfig(&tls.Config{RootCAs: trusted}), kgo.SASL(map[string]sasl.Mechanism{
		"SCRAM-SHA-256": scram.Auth{User: user, Pass: secret}.AsSha256Mechanism(),
		"SCRAM-SHA-512": scram.Auth{User: user, Pass: secret}.AsSha512Mechanism(),
		"PLAIN":         plain.Auth{User: user, Pass: secret}.AsMechanism(),
		"OAUTHBEARER":   oauth.Auth{Token: secret}.AsMechanism(),
	}[properties["sasl.mechanism"]])}
}
