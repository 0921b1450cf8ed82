package backup

import (
	"errors"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// onFetch makes f modify the result of each fetch from the input. A fetch takes a second, and the test fails if they
// never end.
func (s *script) onFetch(f func(*event.FetchPartitionReply)) {
	s.change = func(request, reply event.Body) {
		req, ok := request.(*event.Fetch)
		if !ok {
			return
		}
		s.now += event.Second
		if s.now > 1000*event.Second {
			s.t.Fatal("the backup does not end")
		}
		for i, p := range req.Partitions {
			if p.Name == input {
				f(&reply.(*event.FetchReply).Partitions[i])
			}
		}
	}
}

func TestCopier_SavesTheRest(t *testing.T) {
	failWith := func(code event.Code) func(*script) {
		return func(s *script) {
			s.onFetch(func(r *event.FetchPartitionReply) { *r = event.FetchPartitionReply{Code: code} })
		}
	}
	const stale, whole = "[0] [0] -1", "[0 1] [0] -1"
	for missing, c := range map[string]struct {
		fault func(*script)
		want  string
	}{
		"a-input-0 has no leader":              {func(s *script) { s.loseLeader(input) }, stale},
		"a-input-0 cannot be read at offset 1": {failWith(event.CodeCorruptMessage), stale},
		"a-input-0 returns no records":         {failWith(event.CodeNone), stale},
		"TOPIC_AUTHORIZATION_FAILED":           {failWith(event.CodeTopicAuthorizationFailed), stale},
		"group offsets may be outdated":        {func(s *script) { s.loseLeader(metadata.OffsetsTopic) }, whole},
		"__transaction_state-0 has no leader":  {func(s *script) { s.loseLeader(metadata.TransactionsTopic) }, whole},
		`the transaction of "id"`: {
			func(s *script) { s.committing = slices.Repeat([]func(){func() {}}, 1000) }, whole,
		},
	} {
		t.Run(missing, func(t *testing.T) {
			s := newScript(t)
			s.put(input, 10)
			size := s.save(100).Topic(input).Logs[0].Bytes()
			s.put(input, 110)
			s.put(output, 110)
			c.fault(s)
			s.want(s.wantMissing(s.save(200), missing), c.want)

			s.change, s.committing = nil, nil
			s.want(s.wantMissing(s.save(300), ""), whole)
			if int64(len(s.object)) != 3*size {
				t.Errorf("the backups have stored %d bytes for three batches of %d", len(s.object), size)
			}
		})
	}
}

func TestCopier_GivesUpALogThatAlwaysStartsAgain(t *testing.T) {
	s := newScript(t)
	s.put(input, slices.Repeat([]int64{10}, 20)...)
	s.put(output, 10)
	fetches := 0
	s.onFetch(func(r *event.FetchPartitionReply) {
		fetches++
		if len(r.Records) == 1 {
			r.Purged = 20
		}
		r.Records = r.Records[:1]
	})
	s.want(s.wantMissing(s.save(100), "raise its delete.retention.ms"), "[] [0] -1")
	if fetches > 40 {
		t.Errorf("a log of 20 batches was fetched %d times", fetches)
	}
}

func TestCopier_GivesUpALogWhileOthersGrow(t *testing.T) {
	s := newScript(t)
	s.put(input, 10)
	s.onFetch(func(r *event.FetchPartitionReply) {
		r.Code = event.CodeCorruptMessage
		s.put(output, 10)
	})
	s.put(output, 10)
	s.wantMissing(s.save(100), "a-input-0")
}

func TestCopier_DoesNotWaitForAnExcludedTopic(t *testing.T) {
	s := newScript(t)
	s.loseLeader(input)
	s.exclude = func(name string) bool { return name != output }
	got := s.wantMissing(s.save(100), "")
	if !slices.Equal(got.Excluded, []string{input}) || len(got.Topics) != 2 || s.now > 0 {
		t.Errorf("after %d ns, the backup is %+v", s.now, got)
	}
}

func TestCopier_StopsWhenAnotherClusterResponds(t *testing.T) {
	for _, reading := range []string{"1 ", "4 "} {
		s := newScript(t)
		s.after[reading+output] = func() { s.onMetadata(func(view *event.MetadataReply) { view.ClusterID = "other" }) }
		if err := NewCopier(s, Config{}, &Snapshot{}).Run(); !errors.Is(err, ErrOtherCluster) {
			t.Errorf("a change after reading %sgives %v", reading, err)
		}
	}
}
