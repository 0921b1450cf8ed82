package console

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/admin/deadletters"
	"github.com/highwater-log/highwater/server/admin/logs"
	"github.com/highwater-log/highwater/server/http/gateway"
)

const (
	maxRedriven   = 1000    // letters in one request
	letterMemory  = 8 << 20 // is reserved for reading letters
	shownTextSize = 300     // characters of a header, which any producer can choose
)

// listDeadLetterTopics lists the topics that accept the dead letters of share groups, or have the usual prefix.
func listDeadLetterTopics(r *gateway.Request) (any, error) {
	type row struct {
		Name    string `json:"name"`
		Enabled *bool  `json:"enabled"` // for share groups; nil if unknown
		extent
	}
	topics, err := logs.List(r.Context(), r.Kafka())
	if err != nil {
		return nil, err
	}
	known := readTraits(r, topics)
	topics = slices.DeleteFunc(topics, func(t *logs.Topic) bool {
		return !known[t.Name].deadLetters && !strings.HasPrefix(t.Name, deadletters.TopicPrefix)
	})
	found := filterRows(r, topics, maxRows, func(t *logs.Topic) string { return t.Name })
	m, rows := measure(r, found.Rows...), make([]row, len(found.Rows))
	for i, t := range found.Rows {
		rows[i] = row{Name: t.Name, extent: m.extent(t.Name, 0, len(t.Partitions))}
		if traits, ok := known[t.Name]; ok {
			rows[i].Enabled = &traits.deadLetters
		}
	}
	return listing[row]{rows, found.Total}, nil
}

// selectLetters returns the selection of a group's letters, or of all, in the route's topic.
func selectLetters(r *gateway.Request, group string, limit int) (s deadletters.Selection, err error) {
	t, err := r.Topic()
	if err != nil {
		return s, err
	}
	_, err = r.Reserve(letterMemory)
	return deadletters.Selection{Topic: t.Name, Group: group, Limit: limit}, err
}

// listDeadLetters lists the first letters that are waiting or, with the query show=all, also those that were redriven.
func listDeadLetters(r *gateway.Request) (any, error) {
	s, err := selectLetters(r, r.URL.Query().Get("group"), maxRows+1)
	if err != nil {
		return nil, err
	}
	s.All = r.URL.Query().Get("show") == "all"
	ctx, cancel := context.WithTimeout(r.Context(), pageTimeout)
	defer cancel()
	letters := []deadletters.Letter{}
	err = deadletters.Client{Kafka: r.Kafka(), Timeout: pageTimeout}.Visit(ctx, s, func(l deadletters.Letter) {
		for _, text := range []*string{&l.Group, &l.Message, &l.Source.Topic} {
			*text = fmt.Sprintf("%.*s", shownTextSize, *text)
		}
		letters = append(letters, l)
	})
	timedOut := errors.Is(err, context.DeadlineExceeded)
	if timedOut {
		err = nil
	}
	return map[string]any{
		"letters": letters[:min(len(letters), maxRows)], "more": len(letters) > maxRows, "timed_out": timedOut,
	}, err
}

// redrive returns the first waiting letters to their topics.
func redrive(r *gateway.Request) (any, error) {
	var body struct {
		Group       string `json:"group"`
		To          string `json:"to"`
		Limit       int    `json:"limit"`
		SkipMissing bool   `json:"skip_missing"`
		DryRun      bool   `json:"dry_run"`
	}
	if err := r.ReadJSON(&body); err != nil {
		return nil, err
	}
	if body.Limit < 1 || body.Limit > maxRedriven {
		return nil, gateway.Invalidf("limit must be 1 to %d, not %d", maxRedriven, body.Limit)
	}
	s, err := selectLetters(r, body.Group, body.Limit)
	if err == nil && body.To != "" {
		_, err = r.LookupTopic(body.To)
	}
	if err != nil {
		return nil, err
	}
	if !body.DryRun {
		defer r.Detach()() // records that are written, but not marked as redriven, would be written again
	}
	cl, err := kgo.NewClient(append(r.Kafka().Opts(), deadletters.ClientOptions()...)...)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(r.Context(), gateway.Timeout-pageTimeout) // leaves time to save the progress
	defer cancel()
	result, err := deadletters.Client{Kafka: cl, Timeout: pageTimeout}.Redrive(ctx, deadletters.RedriveOptions{
		Selection: s, To: body.To, SkipMissing: body.SkipMissing, DryRun: body.DryRun,
	})
	written := 0
	for _, n := range result.Written {
		written += n
	}
	if err != nil && written > 0 && !body.DryRun {
		err = fmt.Errorf("stopped after %d record(s): %w", written, err)
	}
	return result, asRefusal(err)
}
