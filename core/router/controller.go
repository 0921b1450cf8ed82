package router

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// controllerWait is a request waiting for the active controller.
type controllerWait struct {
	requestID event.RequestID
	req       event.Rejectable
}

// sendToController passes req to the metadata manager, which responds once the result is committed and visible
// throughout this broker (K-3).
func (rt *Router) sendToController(now event.Time, t event.RequestID, req event.Request, out *event.Buf) {
	timeout := req.Descriptor().Timeout
	if timeout == 0 { // Kafka's controller also drops a request whose deadline has already passed
		out.Reply(t, req.(event.Rejectable).ErrorReply(event.Failure{
			Code: event.CodeRequestTimedOut, Reason: "The request's timeout is not positive, so nothing was changed.",
		}))
		return
	}
	if mutant.Enabled(mutant.ControllerTimeoutIgnored) {
		timeout = event.DefaultTimeout
	}
	rt.purgatory.Park(t, now+timeout, &controllerWait{requestID: t, req: req.(event.Rejectable)})
	rt.forward(t, req, out)
}

func (w *controllerWait) onReply(rt *Router, _ *event.Event, m event.ControllerReply, out *event.Buf) {
	rt.finish(w.requestID, m, out)
}

// expire responds with REQUEST_TIMED_OUT. The request may still be committed.
func (w *controllerWait) expire(_ *Router, out *event.Buf) {
	timeout := event.Failure{Code: event.CodeRequestTimedOut, Reason: w.req.Descriptor().TimeoutReason}
	out.Reply(w.requestID, w.req.ErrorReply(timeout))
}

// cancel withdraws the request, so that it cannot overwrite a change that the client makes after reconnecting.
func (w *controllerWait) cancel(_ *Router, out *event.Buf) {
	out.SendMachine(event.MetadataManager, w.requestID, &event.CancelRequest{})
}
