package router

import "github.com/highwater-log/highwater/core/event"

// writeTxnMarkers passes an operator's markers to the relay, which delivers them like a coordinator's.
func (rt *Router) writeTxnMarkers(t event.RequestID, req *event.WriteTxnMarkers, out *event.Buf) {
	w := &coordinatorWait{requestID: t, results: make([]event.Body, len(req.Markers)), merge: mergeMarkerResults}
	for i, m := range req.Markers {
		at := rt.locate(m.Topic, event.UUID{}, m.Partition)
		if m.Producer.ID < 0 || m.Producer.Epoch < 0 {
			at.code = event.CodeInvalidRequest
		}
		if at.code != event.CodeNone {
			w.results[i] = &event.TxnResult{Code: at.code}
			continue
		}
		_, p := rt.image.Partition(at.tp)
		w.remaining++
		out.SendMachine(event.Machine{Role: event.RoleRelay, Index: rt.cfg.Machine.Index}, t, &event.CoordinatorCall{
			Index: i, Request: &event.WriteMarker{Marker: m.Marker, TP: at.tp, LeaderEpoch: p.LeaderEpoch},
		})
	}
	w.park(rt, out)
}

func mergeMarkerResults(results []event.Body) event.Body {
	reply := &event.GroupReply{Items: make([]event.Code, len(results))}
	for i, r := range results {
		reply.Items[i] = r.(*event.TxnResult).Code
	}
	return reply
}

// mergeTransactionLists is like mergeGroupLists.
func mergeTransactionLists(results []event.Body) event.Body {
	all := &event.ListTransactionsReply{}
	for _, result := range results {
		r := result.(*event.ListTransactionsReply)
		if r.Code != event.CodeNone {
			return &event.ListTransactionsReply{Code: listErrorCode(r.Code)}
		}
		all.Transactions = append(all.Transactions, r.Transactions...)
	}
	return all
}
