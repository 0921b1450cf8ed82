package metadata

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/wire"
)

const keyFence = 10_036

// FenceRecord sets the fence of a topic, or removes it if Mirror is "".
type FenceRecord event.Fence

func (*FenceRecord) apiKey() int16                    { return keyFence }
func (*FenceRecord) version() int16                   { return 0 }
func (m *FenceRecord) encode(w *wire.Writer, _ int16) { w.Struct((*event.Fence)(m)) }
func (m *FenceRecord) decode(r *wire.Reader, _ int16) { r.Struct((*event.Fence)(m)) }

func (e *Edit) setFence(r *FenceRecord) error {
	old := e.im.StoredTopic(r.Topic)
	if old == nil {
		return fmt.Errorf("a fence refers to the unknown topic ID %s", r.Topic)
	}
	t := *old
	t.fence = nil
	if r.Mirror != "" {
		t.fence = new(event.Fence(*r))
	}
	e.putTopic(&t)
	e.touch(&t)
	return nil
}

// IsFenced reports whether a failback has made t read-only, and has not truncated it yet. t may be nil.
func (t *Topic) IsFenced() bool { return t != nil && t.fence != nil }

// Fence returns the fence of t, which may be nil, or the zero Fence.
func (t *Topic) Fence() event.Fence {
	if !t.IsFenced() {
		return event.Fence{}
	}
	return *t.fence
}

// CheckFences returns the error for a request that needs a fence which im lacks, or the zero Failure.
func (im *Image) CheckFences(req *event.EnforceFences) event.Failure {
	for _, fence := range req.Fences {
		if t := im.Topic(fence.Topic); !req.ListOnly && (!t.IsFenced() || t.Fence() != fence) {
			return event.Failure{Code: event.CodeInvalidUpdateVersion, Reason: fmt.Sprintf(
				"The broker does not know the fence of topic %s in epoch %d: retry.",
				IDString(fence.Topic), fence.Epoch)}
		}
	}
	return event.Failure{}
}
