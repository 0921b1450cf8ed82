package diagnostics

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestMeasureClients_CountsClosedConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewService(Sources{Connections: func() []*Activity { return nil }})
		go func() {
			time.Sleep(time.Millisecond)
			for range 200 { // for twice the window
				a := &Activity{}
				a.Begin("User:u", "::1", "SSL")
				a.Requests.Add(3)
				s.ConnectionClosed(a)
				time.Sleep(100 * time.Millisecond)
			}
		}()
		got, err := s.measureClients(t.Context(), &Query{Subject: SubjectClients, WindowMs: 10_000})
		if err != nil || len(got.Clients) != 1 || got.Clients[0].Requests != 30 || got.Connections != 100 {
			t.Errorf("got %+v and %v, want one client with 100 connections and 30 requests per second", got, err)
		}
		time.Sleep(time.Minute)
	})
}
