package logs

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/admin"
)

// A partition is hot if it has hotRatio times the mean of the other partitions' records, and at least hotMinimum.
const (
	hotRatio   = 2
	hotMinimum = 100
)

// Limits of FindHot. A sample consists of several runs of records, so that one burst does not decide it.
const (
	reportedPartitions = 20
	sampledPartitions  = 3
	reportedKeys       = 5
	sampleRuns         = 8
	runRecords         = 500
	runBytes           = 512 << 10
	maxKeyText         = 100
)

// Skew describes how a topic's recent records are distributed.
type Skew struct {
	Topic       string   `json:"topic"`
	Seconds     float64  `json:"window_seconds"`
	Records     int64    `json:"records"`
	Partitions  int      `json:"partitions"`
	Unavailable int      `json:"unavailable_partitions"`
	Busiest     []Load   `json:"busiest"` // in descending order
	Advice      []string `json:"advice"`
}

// Load is the recent traffic of a partition.
type Load struct {
	Partition int32   `json:"partition"`
	Leader    int32   `json:"leader"`
	Records   int64   `json:"records"` // offsets, including transaction markers and compacted records
	Share     float64 `json:"share"`   // of the topic's records, from 0 to 1
	Hot       bool    `json:"hot"`
	Sampled   int     `json:"sampled"` // records read for Keys
	Keys      []*Key  `json:"keys,omitempty"`
	Error     string  `json:"error,omitempty"` // why the sample is incomplete
}

// Key is a key's part of a sample.
type Key struct {
	Key     *string `json:"key"` // as Printable returns it; nil for records without a key
	Binary  bool    `json:"binary,omitempty"`
	Records int     `json:"records"`
	Bytes   int     `json:"bytes"`
	Share   float64 `json:"share"` // of the sample's records, from 0 to 1
}

// FindHot counts the records whose timestamps are within window, and samples the keys of the busiest partitions.
func FindHot(ctx context.Context, cl *kgo.Client, topic string, window time.Duration) (*Skew, error) {
	t, err := Lookup(ctx, cl, topic)
	if err != nil {
		return nil, err
	}
	starts := Offsets(ctx, cl, max(0, time.Now().Add(-window).UnixMilli()), t)[topic]
	ends := Offsets(ctx, cl, Latest, t)[topic]
	s := &Skew{
		Topic: topic, Seconds: window.Seconds(), Partitions: len(t.Partitions), Busiest: []Load{}, Advice: []string{},
	}
	for i, p := range t.Partitions {
		if starts[i] < 0 || ends[i] < 0 {
			s.Unavailable++
		} else if n := ends[i] - starts[i]; n > 0 {
			s.Records += n
			s.Busiest = append(s.Busiest, Load{Partition: p.Partition, Leader: p.Leader, Records: n})
		}
	}
	slices.SortStableFunc(s.Busiest, func(a, b Load) int { return cmp.Compare(b.Records, a.Records) })
	s.Busiest = s.Busiest[:min(len(s.Busiest), reportedPartitions)]
	others := float64(s.Partitions - s.Unavailable - 1)
	for i := range s.Busiest {
		l := &s.Busiest[i]
		l.Share = float64(l.Records) / float64(s.Records)
		l.Hot = others > 0 && l.Records >= hotMinimum && l.Share >= hotRatio*(1-l.Share)/others
		if i < sampledPartitions {
			l.sample(ctx, cl, t, starts[l.Partition])
			if l.Hot && l.Sampled > 0 {
				s.Advice = append(s.Advice, l.advise(s.Partitions))
			}
		}
	}
	return s, nil
}

func (l *Load) sample(ctx context.Context, cl *kgo.Client, t *Topic, start int64) {
	keys := map[[sha256.Size]byte]*Key{} // by hash, because keys can be large; zero for no key
	count := func(r Record) {
		var id [sha256.Size]byte
		if r.Key != nil {
			id = sha256.Sum256(r.Key)
		}
		if keys[id] == nil {
			keys[id] = &Key{Key: Printable(r.Key, maxKeyText), Binary: IsBinary(r.Key)}
		}
		keys[id].Records++
		keys[id].Bytes += len(r.Encoded)
		l.Sampled++
	}
	length := (l.Records + sampleRuns - 1) / sampleRuns
	for from, end := start, start+l.Records; from < end && l.Error == ""; from += length {
		c, limit := Cursor{Topic: t, Partition: l.Partition, Offset: from, Uncommitted: true}, l.Sampled+runRecords
		err := c.Scan(ctx, cl, min(from+length, end), runBytes, func(r Record) bool {
			count(r)
			return l.Sampled < limit
		})
		if err != nil {
			l.Error = admin.ErrorText(err)
		}
	}
	l.Keys = slices.SortedFunc(maps.Values(keys), func(a, b *Key) int {
		return cmp.Or(b.Records-a.Records, b.Bytes-a.Bytes)
	})
	l.Keys = l.Keys[:min(len(l.Keys), reportedKeys)]
	for _, k := range l.Keys {
		k.Share = float64(k.Records) / float64(l.Sampled)
	}
}

func (l *Load) advise(partitions int) string {
	top := l.Keys[0]
	share := top.Share * l.Share
	switch salts := int(math.Ceil(share * float64(partitions))); {
	case top.Key == nil && top.Share > 0.5:
		return fmt.Sprintf("Most records in partition %d have no key. Check whether a producer names the partition, "+
			"or sends so few batches that it rarely changes partitions.", l.Partition)
	case top.Key == nil || salts < 2 || top.Share < 0.1:
		return fmt.Sprintf("No single key overloads partition %d. Check the producers' partitioner, or add "+
			"partitions, which moves keys and so interrupts their order.", l.Partition)
	default: // twice as many, because some salts hash to the same partition
		return fmt.Sprintf("Key %q has about %.0f%% of the topic's records, so more partitions would not relieve "+
			"partition %d. Salt the key: append a suffix from #0 to #%d, and merge the results in the consumer. "+
			"Order and compaction then hold only for each suffix, so derive it from a field whose order matters.",
			*top.Key, 100*share, l.Partition, 2*salts-1)
	}
}

// Printable returns up to limit bytes of data as text, or in hexadecimal if it is binary. It returns nil for nil.
func Printable(data []byte, limit int) *string {
	if data == nil {
		return nil
	}
	text, rest := string(data[:min(len(data), limit)]), ""
	if len(data) > limit {
		rest = "…"
	}
	if IsBinary(data) {
		return new(fmt.Sprintf("0x%x%s", text, rest))
	}
	return new(strings.ToValidUTF8(text, "") + rest)
}

// IsBinary reports whether Printable shows data in hexadecimal.
func IsBinary(data []byte) bool {
	return !utf8.Valid(data) ||
		bytes.ContainsFunc(data, func(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) })
}
