package kafka

import "github.com/highwater-log/highwater/core/event"

// FetchRequest is a decoded Fetch request of a client (versions 4 to 18). It does not alias the request body.
type FetchRequest struct {
	event.Fetch
	// Copying is set if the client has asked for TagCompaction.
	Copying bool
}

// Decode replaces r with a Fetch request body, or returns the error of Check. It uses the memory of r.Partitions again
// if that is large enough. Tests compare the result with kmsg.
//
//	replica max_wait min_bytes max_bytes isolation session epoch [topic [partition]] [forgotten topic [index]] rack
func (r *FetchRequest) Decode(h Header, body []byte, names *Interner) error {
	if err := Check(h, body); err != nil {
		return err
	}
	if n := r.scan(h, body, names); n > len(r.Partitions) {
		r.Partitions = make([]event.FetchPartition, 0, n)
		r.scan(h, body, names)
	}
	return nil
}

// scan reads a valid body. It counts all partitions, but stores only those that fit the capacity of r.
func (r *FetchRequest) scan(h Header, body []byte, names *Interner) (partitions int) {
	w := newScanner(h, body)
	*r = FetchRequest{Fetch: event.Fetch{ReplicaID: -1, ByID: h.Version >= 13, Partitions: r.Partitions[:0]}}
	if h.Version < 15 {
		w.int32() // replica ID
	}
	r.MaxWaitMs = max(w.int32(), 0)
	r.MinBytes = max(w.int32(), 0)
	r.MaxBytes = max(w.int32(), 0)
	r.ReadCommitted = w.span(1)[0] == 1
	if h.Version >= 7 {
		r.Session = fetchSession(w.int32(), w.int32())
	}
	for range w.length(false, true) {
		p := event.FetchPartition{CurrentEpoch: -1, LastFetchedEpoch: -1}
		p.Name, p.ID = w.fetchTopic(names)
		for range w.length(false, true) {
			w.fetchPartition(&p)
			partitions++
			if partitions <= cap(r.Partitions) {
				r.Partitions = append(r.Partitions, p)
			}
		}
		w.passTags(nil)
	}
	if h.Version >= 7 {
		r.Forgotten = w.forgottenTopics(names)
	}
	if r.Session.Step != event.SessionNext {
		r.Forgotten = nil
	}
	if h.Version >= 11 {
		r.Rack = names.Intern(w.str(false))
	}
	w.passTags(func(tag uint32, _ []byte) { r.Copying = r.Copying || tag == TagCompaction })
	return partitions
}

// fetchSession maps the session epoch to an operation: -1 closes, 0 creates, and a positive epoch continues.
func fetchSession(id, epoch int32) event.FetchSession {
	s := event.FetchSession{ID: id}
	switch {
	case epoch == 0:
		s.Step = event.SessionNew
	case epoch > 0:
		s.Step, s.Epoch = event.SessionNext, epoch
	}
	return s
}

func (w *scanner) fetchTopic(names *Interner) (name string, id event.UUID) {
	if w.version < 13 {
		return names.Intern(w.str(false)), id
	}
	copy(id[:], w.span(len(id)))
	return "", id
}

// fetchPartition sets the fields of p that this version has.
func (w *scanner) fetchPartition(p *event.FetchPartition) {
	p.Partition = w.int32()
	if w.version >= 9 {
		p.CurrentEpoch = w.int32()
	}
	p.Offset = w.int64()
	if w.version >= 12 {
		p.LastFetchedEpoch = w.int32()
	}
	if w.version >= 5 {
		w.int64() // log start offset
	}
	p.MaxBytes = max(w.int32(), 0)
	w.passTags(nil)
}

func (w *scanner) forgottenTopics(names *Interner) []event.FetchForgotten {
	n := w.length(false, true)
	if n == 0 {
		return nil
	}
	topics := make([]event.FetchForgotten, n)
	for i := range topics {
		t := &topics[i]
		t.Name, t.ID = w.fetchTopic(names)
		t.Partitions = make([]int32, w.length(false, true))
		for j := range t.Partitions {
			t.Partitions[j] = w.int32()
		}
		w.passTags(nil)
	}
	return topics
}

// passTags reads the tag section, if any, of a body that Check has accepted. visit may be nil.
func (w *scanner) passTags(visit func(tag uint32, value []byte)) {
	if w.flexible {
		w.tags(visit)
	}
}
