package tier

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

const (
	// firstRetry is the pause after the first failure of a request. It doubles up to maxRetry or Config.Interval.
	firstRetry = 100 * event.Millisecond
	// retryFor is how long one request may keep failing before its upload gives up its buffers and its progress.
	retryFor = 5 * 60 * event.Second
)

// uploadRequest is a request of an upload, which is repeated until it succeeds. A segment takes far longer to upload
// than one object, so starting over would never finish under faults that recur more often than that. A
// repeated put has the same bytes, so it does not matter which attempts take effect.
type uploadRequest struct {
	upload  *upload
	request event.ObjectRequest
	then    func(*event.ObjectResult)

	pause    event.Time // before the next attempt; 0 until one has failed
	retryAt  event.Time
	giveUpAt event.Time
}

// send issues a request of u. then is called, possibly at once, with a success, a missing object, or the error with
// which the upload must end.
func (u *upload) send(req *event.ObjectRequest, then func(*event.ObjectResult)) {
	r := &uploadRequest{upload: u, request: *req, then: then}
	r.attempt()
}

func (r *uploadRequest) attempt() {
	u := r.upload
	m := u.partition.manager
	u.stopIfUnwanted()
	switch {
	case u.stopped:
		r.finish(&event.ObjectResult{Error: "the upload has stopped"})
	case !m.owned: // The last check of the owner has failed, and the next may succeed (TS-6).
		m.out.Hit("tier/upload-awaits-owner")
		r.onResult(&event.ObjectResult{Error: m.storeProblem})
	default:
		m.send(new(r.request), r.onResult)
	}
}

func (r *uploadRequest) onResult(result *event.ObjectResult) {
	u := r.upload
	p := u.partition
	m := p.manager
	u.stopIfUnwanted()
	overdue := r.pause > 0 && m.now >= r.giveUpAt
	if mutant.Enabled(mutant.TierUploadStartsOver) {
		overdue = true
	}
	if result.Error == "" || result.NotFound || u.stopped || overdue {
		r.finish(result)
		return
	}

	m.out.Hit("tier/request-retried")
	if r.pause == 0 {
		r.giveUpAt = m.now + retryFor
		u.failing++
	}
	r.pause = min(max(2*r.pause, firstRetry), maxRetry, m.cfg.Interval)
	// Pauses of equal length could meet every burst of a periodic fault.
	r.retryAt = m.now + r.pause - r.pause*event.Time(m.sequence%5)/16
	m.uploads.retries = append(m.uploads.retries, r)
	p.taskProblem = result.Error
	p.Wake()
}

func (r *uploadRequest) finish(result *event.ObjectResult) {
	u := r.upload
	if r.pause > 0 {
		u.failing--
		if u.failing == 0 && !u.stopped && result.Error == "" {
			u.partition.taskProblem = ""
			u.partition.Wake()
		}
	}
	r.then(result)
}

// nextRetry returns when retry has work.
func (q *uploadQueue) nextRetry() event.Time {
	next := event.Never
	for _, r := range q.retries {
		next = min(next, r.retryAt)
	}
	return next
}

// retry repeats the requests whose pause ends by the given time.
func (q *uploadQueue) retry(until event.Time) {
	isDue := func(r *uploadRequest) bool { return r.retryAt <= until }
	for i := slices.IndexFunc(q.retries, isDue); i >= 0; i = slices.IndexFunc(q.retries, isDue) {
		r := q.retries[i]
		q.retries = slices.Delete(q.retries, i, i+1)
		r.attempt()
	}
}
