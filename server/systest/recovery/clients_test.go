package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// address acts as a load balancer: whichever cluster's broker a client dials, it reaches the primary's with that ID.
type address struct {
	mu          sync.Mutex
	indexes     map[string]int // of every past and present broker in its cluster, by address
	brokers     []string
	connections []net.Conn
}

func (a *address) dial(ctx context.Context, network, host string) (net.Conn, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	c, err := new(net.Dialer).DialContext(ctx, network, a.brokers[a.indexes[host]])
	if err == nil {
		a.connections = append(a.connections, c)
	}
	return c, err
}

// moveAddress makes s the primary, and breaks the clients' connections.
func (m *machine) moveAddress(s *site) {
	m.primary = s
	a := &m.address
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.indexes == nil {
		a.indexes = map[string]int{}
	}
	a.brokers = s.cluster.Addresses()
	for i, broker := range a.brokers {
		a.indexes[broker] = i
	}
	for _, c := range a.connections {
		// The client sees the end of the stream, as if the peer had closed it.
		c.(*net.TCPConn).CloseWrite()
		c.(*net.TCPConn).CloseRead()
	}
	a.connections = nil
}

// application is a client that runs until it gets an error.
type application struct {
	client  *kgo.Client // nil until it is needed
	cancel  context.CancelFunc
	last    *site // where it last succeeded
	mayFail bool  // something has happened since its start that justifies an error
}

// start connects to s, or to the address if s is nil.
func (m *machine) start(app *application, s *site, options ...kgo.Opt) {
	if s == nil {
		s = m.primary
		options = append(options, kgo.Dialer(m.address.dial))
	}
	ctx, cancel := context.WithCancel(m.t.Context())
	options = append(options, kgo.SeedBrokers(s.cluster.Addresses()...), kgo.WithContext(ctx))
	*app = application{client: target.Value(kgo.NewClient(slices.Concat(clientOptions, options)...)), cancel: cancel}
}

func (app *application) close() {
	if app.client != nil {
		app.cancel()
		app.client.Close()
		app.client = nil
	}
}

// checkOutcome records the outcome of an application's request to s.
func (m *machine) checkOutcome(app *application, name string, s *site, err error) {
	switch {
	case err == nil:
		if app.last != nil && app.last != s {
			m.counts.add(clientContinued)
		}
		app.last = s
	case errors.Is(err, context.DeadlineExceeded):
		m.violate(clientsContinue, "%s neither continues nor gets an error: %v", name, err)
	case !app.mayFail && s == m.primary:
		m.violate(clientsContinue, "%s fails: %v", name, err)
	default:
		m.log("  %s restarts: %v", name, err)
		m.counts.add(clientRestarted)
	}
}

// allowErrors records that running clients may fail, because topics have vanished or gone back in time.
func (m *machine) allowErrors() {
	m.consumer.mayFail = true
	for _, p := range m.allProducers() {
		p.mayFail = true
	}
}

// producer is idempotent.
type producer struct {
	application
	id     string       // the transactional ID, if it has one
	legacy bool         // it knows neither topic IDs nor KIP-890
	site   *site        // nil if it uses the address
	open   *transaction // nil between transactions
}

func (p *producer) String() string {
	return fmt.Sprintf("producer %q (legacy %t, follows the address %t)", p.id, p.legacy, p.site == nil)
}

// close leaves an open transaction to the producer's next incarnation.
func (p *producer) close() {
	p.application.close()
	p.open = nil
}

func (m *machine) allProducers() []*producer {
	all := slices.Clone(m.producers)
	for _, s := range m.sites {
		all = append(all, s.producers...)
	}
	return all
}

// chooseProducer returns one of two producers behind the address, or one that writes to a cluster directly. After a
// promotion that is the old source.
func (m *machine) chooseProducer(a arguments, transactional bool) *producer {
	s := m.primary
	if m.mirror != nil && m.mirror.phase == promoted {
		s = m.mirror.source
	}
	candidates := slices.Concat(m.producers, s.producers)
	return slices.DeleteFunc(candidates, func(p *producer) bool { return (p.id != "") != transactional })[a.Client]
}

func (m *machine) startProducer(p *producer) {
	options := []kgo.Opt{
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
	}
	if p.id != "" {
		options = append(options, kgo.TransactionalID(p.id), kgo.TransactionTimeout(10*time.Minute))
	}
	if p.legacy {
		options = append(options, kgo.MaxVersions(kversion.V2_7_0()))
	}
	m.start(&p.application, p.site, options...)
}

// request runs a request of a producer, and reports whether it succeeded. Otherwise it stops the producer.
func (m *machine) request(p *producer, do func(context.Context) error) bool {
	done := make(chan error, 1)
	go func() { done <- do(m.t.Context()) }()
	err := context.DeadlineExceeded
	select {
	case err = <-done:
	case <-time.After(timeout / 2): // A context does not end the retries of an idempotent producer.
	}
	m.checkOutcome(&p.application, p.String(), cmp.Or(p.site, m.primary), err)
	if err != nil {
		p.close()
	}
	return err == nil
}

// send writes two records, and reports whether they were acknowledged. skew is added to the timestamp of the second.
func (m *machine) send(p *producer, name string, partition int32, skew time.Duration) bool {
	s := cmp.Or(p.site, m.primary)
	t := s.model.topics[name]
	if t == nil {
		return false
	}
	if p.client == nil {
		m.startProducer(p)
	}
	client := p.client
	if p.id != "" && p.open == nil {
		if err := client.BeginTransaction(); err != nil {
			m.checkOutcome(&p.application, p.String(), s, err)
			p.close()
			return false
		}
		p.open = &transaction{}
	}
	var batch []*kgo.Record
	for _, skew := range []time.Duration{0, skew} {
		n := len(m.records)
		r := &record{
			value: fmt.Sprint("v", n), topic: name, partition: partition, offset: -1, sent: time.Now(), skew: skew,
			transaction: p.open,
		}
		sent := &kgo.Record{Topic: name, Partition: partition, Value: []byte(r.value), Timestamp: r.sent.Add(skew)}
		if name == compactedTopic {
			r.key = fmt.Sprint("k", n%5)
			sent.Key = []byte(r.key)
		}
		m.records[r.value] = r
		batch = append(batch, sent)
	}
	if !m.request(p, func(ctx context.Context) error { return client.ProduceSync(ctx, batch...).FirstErr() }) {
		return false
	}
	for _, sent := range batch {
		r := m.records[string(sent.Value)]
		r.offset = sent.Offset
		if p.open != nil {
			p.open.records = append(p.open.records, r)
		} else {
			t.records[r] = r.offset
		}
	}
	m.log("  %s: %q wrote %s and the next, with skew %s", s.name, p.id, m.records[string(batch[0].Value)], skew)
	return true
}

func (m *machine) write(a arguments) bool {
	p := m.chooseProducer(a, false)
	if cmp.Or(p.site, m.primary).model.topics[a.Topic] == nil {
		return false
	}
	m.send(p, a.Topic, a.Partition, map[int]time.Duration{6: -time.Hour, 7: 30 * time.Minute}[a.Variant])
	for partition := range int32(partitions) {
		m.send(p, a.Topic, partition, 0)
	}
	return true
}

// writeInTransaction writes to one topic and leaves the transaction open, or to all and commits.
func (m *machine) writeInTransaction(a arguments) bool {
	p := m.chooseProducer(a, true)
	if cmp.Or(p.site, m.primary).model.topics[a.Topic] == nil {
		return false
	}
	if a.Variant >= 4 {
		m.send(p, a.Topic, a.Partition, 0)
		return true
	}
	for _, name := range topicNames {
		m.send(p, name, a.Partition, 0)
	}
	if p.open != nil {
		m.commit(p)
	}
	return true
}

func (m *machine) endTransaction(a arguments) bool {
	open := slices.DeleteFunc(m.allProducers(), func(p *producer) bool { return p.open == nil })
	if len(open) == 0 {
		return false
	}
	if p := open[a.Percent%len(open)]; a.Variant < 6 {
		m.commit(p)
	} else {
		client := p.client
		m.request(p, func(ctx context.Context) error { return client.EndTransaction(ctx, kgo.TryAbort) })
		p.open = nil
	}
	return true
}

// commit commits a transaction. If that succeeds, the cluster must show every record that no action has deleted.
func (m *machine) commit(p *producer) {
	s, txn, client := cmp.Or(p.site, m.primary), p.open, p.client
	p.open = nil
	txn.commitSent = time.Now()
	if !m.request(p, func(ctx context.Context) error { return client.EndTransaction(ctx, kgo.TryCommit) }) {
		txn.uncertain = true
		m.counts.add(commitRefused)
		return
	}
	m.log("  %s: %q committed", s.name, p.id)
	var missing []*record
	whole := m.settles(func() bool {
		got := m.readTopics(s, topicNames...)
		missing = slices.DeleteFunc(slices.Clone(txn.records), func(r *record) bool {
			t := got[r.topic]
			return r.deletedWith != nil || t.covers(r) || t != nil && r.offset < t.logs[r.partition].start
		})
		return len(missing) == 0
	})
	if !whole {
		m.violate(atomicCommit, "a commit of %d record(s) succeeded, but cluster %s lacks %v",
			len(txn.records), s.name, missing)
	}
	for _, r := range txn.records {
		t := cmp.Or(r.deletedWith, s.model.topics[r.topic])
		if t != nil && r.offset >= t.logs[r.partition].start && !slices.Contains(missing, r) {
			t.records[r] = r.offset
		}
	}
}

// traffic returns a function that writes to the primary during a command, or nil if the clients are idle.
func (m *machine) traffic(a arguments) func(context.Context) {
	if !a.Busy {
		return nil
	}
	return func(running context.Context) {
		// The pauses grow, so that a slow host does not get more work.
		for pause := 5 * time.Millisecond; target.Sleep(running, pause); pause *= 3 {
			m.send(m.producers[a.Client%2], a.Topic, a.Partition, 0)
			m.writeInTransaction(arguments{Topic: a.Topic, Partition: a.Partition, Client: a.Client % 2})
		}
	}
}

// consumer is the member of liveGroup.
type consumer struct {
	application
	seen map[string]bool // the values that any incarnation has received
}

// consume requires that the consumer receives all stable records from its group's offsets on, and then commits.
func (m *machine) consume(arguments) bool {
	c, s := &m.consumer, m.primary
	var unread []*record
	ends := map[string]map[int32]kgo.EpochOffset{}
	for name, t := range s.model.topics {
		for r, offset := range t.records {
			if offset < t.progress[position{liveGroup, r.partition}] || offset >= t.logs[r.partition].stable {
				continue
			}
			unread = append(unread, r)
			if ends[name] == nil {
				ends[name] = map[int32]kgo.EpochOffset{}
			}
			end := max(offset+1, ends[name][r.partition].Offset)
			ends[name][r.partition] = kgo.EpochOffset{Epoch: -1, Offset: end}
		}
	}
	if len(unread) == 0 {
		return false
	}
	for range 2 {
		if c.client == nil {
			m.startConsumer()
		}
		err := m.poll(unread)
		if err == nil {
			err = m.commitOffsets(ends)
		}
		m.checkOutcome(&c.application, "the consumer", s, err)
		if err == nil {
			break
		}
		c.close()
	}
	return true
}

func (m *machine) startConsumer() {
	m.removeMembers(m.primary)
	m.start(&m.consumer.application, nil, kgo.ConsumerGroup(liveGroup), kgo.ConsumeTopics(topicNames...),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.DisableAutoCommit(), kgo.MetadataMaxAge(2*time.Second),
		kgo.HeartbeatInterval(500*time.Millisecond), kgo.FetchMaxWait(time.Second))
	m.consumer.mayFail = len(m.primary.model.topics) < len(topicNames)
}

// poll returns once the consumer has received the records, or an error that it does not recover from by itself.
func (m *machine) poll(unread []*record) error {
	c := &m.consumer
	ctx, cancel := context.WithTimeout(m.t.Context(), timeout/2)
	defer cancel()
	isUnread := func(r *record) bool {
		for value := range c.seen {
			other := m.records[value]
			if other == r || r.key != "" && other.key == r.key && other.partition == r.partition &&
				other.sent.After(r.sent) {
				return false
			}
		}
		return true
	}
	for slices.ContainsFunc(unread, isUnread) {
		fetches := c.client.PollFetches(ctx)
		for _, got := range fetches.Records() {
			if r := m.records[string(got.Value)]; r == nil || !r.committed() {
				m.abandon(atomicCommit, "the consumer received %q, which was never committed", got.Value)
			}
			c.seen[string(got.Value)] = true
		}
		if ctx.Err() != nil {
			rest := slices.DeleteFunc(slices.Clone(unread), func(r *record) bool { return !isUnread(r) })
			return fmt.Errorf("waiting for %v: %w", rest, ctx.Err())
		}
		for _, failure := range fetches.Errors() {
			if _, rejoins := errors.AsType[*kgo.ErrGroupSession](failure.Err); !rejoins {
				return failure.Err
			}
		}
	}
	return nil
}

// commitOffsets commits as the consumer. It waits for the consumer to rejoin its group.
func (m *machine) commitOffsets(offsets map[string]map[int32]kgo.EpochOffset) (err error) {
	ctx, cancel := context.WithTimeout(m.t.Context(), timeout)
	defer cancel()
	onDone := func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, response *kmsg.OffsetCommitResponse, failure error) {
		err = failure
		if err != nil {
			return
		}
		for _, t := range response.Topics {
			for _, p := range t.Partitions {
				err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
			}
		}
	}
	m.settles(func() bool {
		m.consumer.client.CommitOffsetsSync(ctx, offsets, onDone)
		return err == nil || errors.Is(err, kerr.UnknownTopicID)
	})
	if err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	for name, ends := range offsets {
		for partition, end := range ends {
			m.primary.model.topics[name].progress[position{liveGroup, partition}] = end.Offset
		}
	}
	return nil
}

// removeMembers spares the sequence the session timeout of a consumer that has left a cluster.
func (m *machine) removeMembers(s *site) {
	m.retry("remove the members of "+liveGroup, func(ctx context.Context) error {
		groups, err := s.admin.DescribeGroups(ctx, liveGroup)
		if err != nil || len(groups[liveGroup].Members) == 0 {
			return err
		}
		leave := kmsg.NewPtrLeaveGroupRequest()
		leave.Group = liveGroup
		for _, member := range groups[liveGroup].Members {
			leave.Members = append(leave.Members, kmsg.LeaveGroupRequestMember{MemberID: member.MemberID})
		}
		_, err = leave.RequestWith(ctx, s.client)
		return cmp.Or(err, errors.New("the group still has members"))
	})
}

// advanceGroup moves the offset of the idle group, or the start offset of the share group, forward.
func (m *machine) advanceGroup(a arguments) bool {
	s, at := m.primary, position{[]string{idleGroup, shareGroup}[a.Variant%2], a.Partition}
	t := s.model.topics[a.Topic]
	if t == nil {
		return false
	}
	var candidates []int64
	for r, offset := range t.records {
		if r.partition == a.Partition && offset >= t.progress[at] && offset < t.logs[a.Partition].stable {
			candidates = append(candidates, offset+1)
		}
	}
	if len(candidates) == 0 {
		return false
	}
	slices.Sort(candidates)
	t.progress[at] = candidates[a.Percent*len(candidates)/100]
	m.log("  group %s is at %d", at.group, t.progress[at])
	var offsets kadm.Offsets
	offsets.AddOffset(a.Topic, a.Partition, t.progress[at], -1)
	m.retry("advance group "+at.group, func(ctx context.Context) error {
		if at.group == idleGroup {
			return s.admin.CommitAllOffsets(ctx, at.group, offsets)
		}
		altered, err := s.admin.AlterShareGroupOffsets(ctx, at.group, offsets)
		return cmp.Or(err, altered.Error())
	})
	return true
}
