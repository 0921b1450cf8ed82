package soak

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// send makes one request: a POST if body is not nil, and otherwise a GET.
func (c *cluster) send(ctx context.Context, user, url string, body any) (status int, response []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	method, text := http.MethodGet, []byte(nil)
	if body != nil {
		method = http.MethodPost
		text, _ = json.Marshal(body)
	}
	req, _ := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(text))
	req.SetBasicAuth(user, password)
	resp, err := c.http.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	response, err = io.ReadAll(resp.Body)
	return resp.StatusCode, response, err
}

// request sends a request to random brokers until the response is final. It must have the given status.
func (c *cluster) request(ctx context.Context, user, path string, body any, want int, result any) error {
	var status int
	var response []byte
	err := target.Retry(ctx, timeout, func() (err error) {
		status, response, err = c.send(ctx, user, c.brokers[rand.N(members)].url+path, body)
		if status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable ||
			status == http.StatusNoContent {
			return fmt.Errorf("%s: status %d: %s", path, status, response)
		}
		return err
	})
	if err == nil && status != want {
		err = fmt.Errorf("%s as %s: status %d, want %d: %s", path, user, status, want, response)
	}
	if err != nil || result == nil {
		return err
	}
	return json.Unmarshal(response, result)
}

type message struct {
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset,omitempty"`
	Value     []byte `json:"value"`
}

// startHTTP publishes with safe retries and over a quota, and reads the messages back. It also sends requests that the
// brokers must refuse.
func (s *soak) startHTTP() {
	const path, batch = "/topics/web/messages", 20
	st := &stream{topic: "web", size: 500}
	s.registerSchema(st.topic)
	s.createTopic(st.topic, "%s segment.bytes=1048576 retention.ms=%d", validated, s.retention())
	s.run(s.brokers[0], "quota set --user web producer_byte_rate=4KB")
	var published struct {
		Producer string
		Offsets  []message
	}
	s.abortOn(s.request(s.ctx, "web", "/producers/init", struct{}{}, http.StatusOK, &published))
	read := s.newCounter("http")
	s.writers.repeat("HTTP", 2*tick, func(ctx context.Context) error {
		p := rand.Int32N(partitions)
		first, messages := st.sent[p], []message(nil)
		for ; len(messages) < batch; st.sent[p]++ {
			messages = append(messages, message{Partition: p, Value: st.value(p, st.sent[p])})
		}
		err := s.request(ctx, "web", path, map[string]any{"producer": published.Producer, "messages": messages},
			http.StatusOK, &published)
		if err == nil && published.Offsets[0].Offset != first {
			err = fmt.Errorf("record %d of partition %d got offset %d", first, p, published.Offsets[0].Offset)
		}
		for next := first; next < st.sent[p] && err == nil; {
			var page struct{ Messages []message }
			err = s.request(ctx, "web", fmt.Sprintf("%s?partition=%d&offset=%d", path, p, next), nil, http.StatusOK,
				&page)
			for _, m := range page.Messages {
				r := &kgo.Record{Topic: st.topic, Partition: p, Offset: m.Offset, Value: m.Value}
				err = errors.Join(err, st.check(r, next))
				next++
				read.add()
			}
		}
		return err
	})

	refused := s.newCounter("refused")
	s.writers.repeat("refusals", 3*time.Second, func(ctx context.Context) error {
		invalid := map[string]any{"messages": []message{{Value: st.value(0, 0)[:100]}}}
		var refusal struct{ Error string }
		err := errors.Join(
			s.request(ctx, "app", path, invalid, http.StatusBadRequest, &refusal),
			s.request(ctx, "web", "/topics/events/messages", nil, http.StatusForbidden, nil),
			s.request(ctx, fmt.Sprint("unknown-", rand.Int()), path, nil, http.StatusUnauthorized, nil))
		if err == nil && !strings.Contains(refusal.Error, "INVALID_RECORD") {
			err = fmt.Errorf("a record that violates its schema got %s", refusal.Error)
		}
		refused.add()
		return err
	})
}
