package node

import (
	"bytes"
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/config"
)

type describedConfig = kmsg.DescribeConfigsResponseResourceConfig

// describeBrokerConfigs returns all configs of broker 1 by name, and the encoded response.
func describeBrokerConfigs(t *testing.T, cl *kgo.Client) (map[string]describedConfig, []byte) {
	t.Helper()
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.IncludeSynonyms, req.IncludeDocumentation = true, true
	req.Resources = []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1"},
	}
	resp := must(req.RequestWith(t.Context(), cl))
	configs := make(map[string]describedConfig)
	for _, c := range resp.Resources[0].Configs {
		if _, repeated := configs[c.Name]; repeated {
			t.Errorf("%s is reported twice", c.Name)
		}
		configs[c.Name] = c
	}
	return configs, resp.AppendTo(nil)
}

func TestDescribeConfigs_Broker(t *testing.T) {
	const (
		secret      = "hunter2"
		listenerURL = "listener.name.plaintext.oauthbearer." + config.JWKSURL
		listenerMax = "listener.name.plaintext." + config.MaxSASLReceive
	)
	data := t.TempDir()
	s := startServer(t, data, "memory.max.bytes=512MiB", "num.shards=0", "disk.loop=posix",
		"follower.replication.throttled.rate=1000000", "log.segment.bytes=2MiB", "log.retention.hours=1",
		"connections.max.idle.ms=+70000", "sasl.enabled.mechanisms=PLAIN, SCRAM-SHA-256", listenerMax+"=2KiB",
		config.JWKSURL+"=https://user:"+secret+"@idp/keys", listenerURL+"=https://idp/keys?token="+secret,
		metadata.RemoteEndpoint+"=https://user:"+secret+"@s3", "ssl.keystore.password="+secret,
		"listener.name.plaintext.scram-sha-256.sasl.jaas.config="+
			"org.apache.kafka.common.security.scram.ScramLoginModule password="+secret)
	cl := dialClient(t, s)
	configs, encoded := describeBrokerConfigs(t, cl)

	t.Run("every key", func(t *testing.T) {
		for _, k := range config.Keys() {
			c, found := configs[k.Name]
			if !found || c.ReadOnly != k.Restart || c.Documentation == nil || *c.Documentation != k.Doc {
				t.Errorf("%s: got %+v, want the read-only flag and the description of %+v", k.Name, c, k)
			} else if c.ConfigType == kmsg.ConfigTypeInt || c.ConfigType == kmsg.ConfigTypeLong {
				if _, err := strconv.ParseInt(*c.Value, 10, 64); err != nil {
					t.Errorf("%s: %v", k.Name, err)
				}
			}
		}
		if want := len(config.Keys()) + len([]string{listenerURL, listenerMax, "broker.id"}); len(configs) != want {
			t.Errorf("got %d keys, want %d", len(configs), want)
		}
	})

	t.Run("values in effect", func(t *testing.T) {
		const static, byDefault = kmsg.ConfigSourceStaticBrokerConfig, kmsg.ConfigSourceDefaultConfig
		const long, integer, text = kmsg.ConfigTypeLong, kmsg.ConfigTypeInt, kmsg.ConfigTypeString
		for _, want := range []struct {
			key, value string
			source     kmsg.ConfigSource
			kind       kmsg.ConfigType
		}{
			{metadata.FollowerThrottledRate, "1000000", static, long},
			{metadata.CleanerBuffer, "26843500", byDefault, long},
			{metadata.LogSegmentBytes, "2097152", static, integer},
			{"log.retention.ms", "3600000", static, long},
			{config.MemoryMax, "536870912", static, long},
			{config.JournalSize, "67108864", static, long},
			{config.ResponseBytes, "53687000", byDefault, long},
			{config.MaxConns, strconv.Itoa(s.maxConnections()), byDefault, integer},
			{config.MaxIdle, "70000", static, long},
			{config.Shards, strconv.Itoa(len(s.loops)), static, integer},
			{config.DiskLoop, "posix", static, text},
			{config.MetadataLogDir, data, byDefault, text},
			{config.Advertised, "PLAINTEXT://" + s.Addresses()[0], byDefault, text},
			{config.Mechanisms, "PLAIN,SCRAM-SHA-256", static, kmsg.ConfigTypeList},
			{"replica.lag.time.max.ms", "2000", byDefault, long},
			{listenerMax, "2048", static, integer},
		} {
			c := configs[want.key]
			if c.Value == nil || *c.Value != want.value || c.Source != want.source || c.ConfigType != want.kind {
				t.Errorf("got value %q of %+v, want %+v", (&kadm.Config{Value: c.Value}).MaybeValue(), c, want)
			}
		}
		if got := s.broker.Settings().Int64(metadata.CleanerBuffer); got != 26843500 {
			t.Errorf("the cleaner uses %d bytes, which is not the reported value", got)
		}
	})

	t.Run("secrets", func(t *testing.T) {
		if bytes.Contains(encoded, []byte(secret)) {
			t.Error("the response has a secret")
		}
		for _, key := range []string{config.JWKSURL, listenerURL, metadata.RemoteEndpoint} {
			c := configs[key]
			hasValue := func(s kmsg.DescribeConfigsResponseResourceConfigConfigSynonym) bool { return s.Value != nil }
			if !c.IsSensitive || c.Value != nil || slices.ContainsFunc(c.ConfigSynonyms, hasValue) {
				t.Errorf("%s is not redacted: %+v", key, c)
			}
		}
	})

	t.Run("dynamic changes", func(t *testing.T) {
		alter := func(key string) kadm.AlterConfigsResponse {
			change := []kadm.AlterConfig{{Name: key, Value: new("500")}}
			return must(kadm.NewClient(cl).AlterBrokerConfigs(t.Context(), change, 1))[0]
		}
		r := alter(config.MaxIdle)
		if !errors.Is(r.Err, kerr.InvalidRequest) || !strings.Contains(r.ErrMessage, "only read at startup") {
			t.Errorf("changing a key of the server: got %+v", r)
		}
		if r := alter(metadata.FollowerThrottledRate); r.Err != nil {
			t.Fatal(r.Err)
		}
		var c describedConfig
		for deadline := time.Now().Add(20 * time.Second); time.Now().Before(deadline); {
			configs, _ := describeBrokerConfigs(t, cl)
			c = configs[metadata.FollowerThrottledRate]
			if c.Source == kmsg.ConfigSourceDynamicBrokerConfig {
				break
			}
			time.Sleep(10 * time.Millisecond)
		}
		if *c.Value != "500" || len(c.ConfigSynonyms) != 3 || *c.ConfigSynonyms[1].Value != "1000000" {
			t.Errorf("got %q in %+v, want 500, with the value from the file as a synonym", *c.Value, c)
		}
	})
}
