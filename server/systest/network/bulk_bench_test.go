package network

import (
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/s3"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// history is the topic that bulk traffic copies.
const history = "history"

// Writes use half of a leader's link, while one kind of bulk traffic leaves that broker too.
func BenchmarkBulk(b *testing.B) {
	b.Run("consumers", func(b *testing.B) {
		c := startCluster(b, 100, near)
		c.createTopic(history, partitions(2, c.a, c.b, c.controller))
		measureBulk(b, c, clientHost, func() { c.read(history, 16, kgo.NewOffset().AtStart()) })
	})
	b.Run("catch-up", func(b *testing.B) {
		c := startCluster(b, 100, near)
		follower := c.add(observerHost)
		c.createTopic(history, partitions(2, c.a, c.b, observerHost))
		follower.Stop(b)
		measureBulk(b, c, observerHost, func() { follower.Launch(b) })
	})
	b.Run("reassignment", func(b *testing.B) {
		c := startCluster(b, 100, near)
		c.add(observerHost)
		c.createTopic(history, partitions(2, c.a, c.b, c.controller))
		measureBulk(b, c, observerHost, func() {
			replicas := fmt.Sprintf("%d,%d,%d", c.a, c.b, observerHost)
			c.voters.Run(b, 0, fmt.Sprintf("cluster reassign %s:0=%s %[1]s:1=%s", history, replicas))
		})
	})
	b.Run("uploads", func(b *testing.B) {
		c := newCluster(b, 100, near)
		c.properties = append(c.properties, "remote.storage.url=s3://"+s3.Bucket+"/network",
			"remote.storage.s3.endpoint="+c.startObjectStore(), "remote.log.manager.task.interval.ms=200",
			"log.segment.bytes=16777216")
		c.startVoters()
		c.createTopic(history, partitions(2, c.a, c.b, c.controller))
		measureBulk(b, c, externalHost, func() {
			enable := []kadm.AlterConfig{{Name: "remote.storage.enable", Value: new("true")}}
			target.Must(b, target.Value(c.voters.Admin(b).AlterTopicConfigs(b.Context(), enable, history))[0].Err)
		})
	})
	b.Run("mirror", func(b *testing.B) {
		c := startCluster(b, 100, near)
		standby := target.Cluster{Binary: highwater, Nodes: []target.Node{{Address: c.add(externalHost).Address}}}
		c.createTopic(history, partitions(2, c.a, c.b, c.controller))
		measureBulk(b, c, externalHost, func() {
			standby.Run(b, 0, "mirror create standby --topics "+history+" --source "+c.voters.Bootstrap())
		})
	})
}

// measureBulk fills history, and calls start, which makes broker a send it to the host receiver.
func measureBulk(b *testing.B, c *cluster, receiver int, start func()) {
	const seconds = 10
	tcp := c.measureTCPRate()
	offered := tcp / 4
	c.createTopic(orders, partitions(2, c.a, c.b, c.controller))
	c.fill(history, 200) // That lasts until the end even at three quarters of the link's rate.
	sent := c.countSent(c.a, receiver)
	start()
	target.Until(b, time.Minute, "the start of the bulk traffic", func() bool { return sent() > 1 })
	writes := c.write(load{clients: 6}, phase{offered, seconds}, phase{offered, seconds})
	b.ReportMetric(writes.next().p99.Seconds(), "start-p99-s")
	sent = c.countSent(c.a, receiver)
	r := writes.next()
	b.ReportMetric(sent()/seconds/tcp, "bulk/tcp")
	b.ReportMetric(r.rate/offered, "writes/offered")
	b.ReportMetric(r.p99.Seconds(), "p99-s")
	b.ReportMetric(r.belowMinISR.Seconds(), "below-min-isr-s")
}

// startObjectStore starts MinIO, and returns an endpoint on externalHost that leads to it.
func (c *cluster) startObjectStore() string {
	target.Must(c.t, Outside(func() { s3.Install(c.t, s3.MinIO) }))
	store := s3.New(c.t, s3.MinIO)
	return "http://" + c.serve(externalHost, func(client net.Conn) {
		server, err := net.Dial("tcp", store.Address)
		if err != nil {
			return // The broker sees a closed connection.
		}
		go func() {
			defer server.Close()
			io.Copy(server, client)
		}()
		io.Copy(client, server)
	})
}
