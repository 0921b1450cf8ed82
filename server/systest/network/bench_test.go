package network

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// Every broker receives every record, so the capacity of three leaders is the rate of plain TCP. A single leader sends
// every record twice, so its capacity is half of that.

// Producers offer twice the capacity for 8 s, and then half of it for 12 s, which cannot drain the whole backlog.
func BenchmarkOverload(b *testing.B) {
	c := startCluster(b, 100, near)
	capacity := c.measureTCPRate()
	c.createTopic(orders, spread(2))
	c.createTopic("quiet", spread(1))
	next := c.writeWithLibrdkafka(phase{capacity / 2, 2}, phase{2 * capacity, 8}, phase{capacity / 2, 12})
	next()
	quiet := c.write(load{topic: "quiet", size: 200}, phase{0.002, 20})
	b.ReportMetric(next().Rate/capacity, "burst/capacity")
	b.ReportMetric(next().Rate/capacity, "drain/capacity")
	r := quiet.next()
	b.ReportMetric(r.p99.Seconds(), "quiet-p99-s")
	b.ReportMetric(r.stall.Seconds(), "quiet-stall-s") // The p99 lacks the writes that are still waiting.
	b.ReportMetric(r.belowMinISR.Seconds(), "below-min-isr-s")
}

// Producers keep one second of data in flight, to one partition or to twelve on three leaders.
func BenchmarkReplication(b *testing.B) {
	const clients = 8
	for _, rtt := range []time.Duration{20 * time.Millisecond, far} {
		for _, count := range []int{1, 12} {
			b.Run(fmt.Sprintf("rtt=%s/partitions=%d", rtt, count), func(b *testing.B) {
				c := startCluster(b, 100, rtt)
				capacity := c.measureTCPRate()
				if count == 1 {
					capacity /= 2
				}
				c.createTopic(orders, spread(2)[:count])
				writes := c.write(load{clients: clients, buffer: int(capacity * 1e6 / clients)},
					phase{2 * capacity, 3}, phase{2 * capacity, 10})
				writes.next()
				r := writes.next()
				b.ReportMetric(r.rate/capacity, "goodput/capacity")
				b.ReportMetric(float64(r.isrShrinks), "isr-shrinks")
			})
		}
	}
}

// A follower copies one partition at 70 ms and 1 Gbit/s. The kernel's buffer limits keep one TCP connection well below
// that rate, so the result is also given as a part of the link.
func BenchmarkCatchUp(b *testing.B) {
	const linkRate = 117.7 // MB/s of TCP payload
	c := startCluster(b, 1000, far)
	tcp := c.measureTCPRate()
	c.createTopic(orders, partitions(1, c.b, c.controller, c.a))
	c.brokers[c.a].Stop(b)
	c.fill(orders, 300)
	copied := c.countSent(c.b, c.a)
	c.brokers[c.a].Launch(b)
	target.Until(b, time.Minute, "the end of TCP's slow start", func() bool { return copied() > 20 })
	before, began := copied(), time.Now()
	for copied() < 290 && time.Since(began) < 8*time.Second {
		time.Sleep(10 * time.Millisecond)
	}
	rate := (copied() - before) / time.Since(began).Seconds()
	b.ReportMetric(rate/tcp, "copy/tcp")
	b.ReportMetric(rate/linkRate, "copy/link")
}

// countSent returns a function that gives the MB that one host has sent to another since this call.
func (c *cluster) countSent(from, to int) func() float64 {
	before := c.network.Sent(from, to)
	return func() float64 { return float64(c.network.Sent(from, to)-before) / 1e6 }
}

func BenchmarkMedianWrite(b *testing.B) {
	c := startCluster(b, 100, far)
	rtt := c.measureTCPRoundTrip().Seconds()
	r := c.measureSmallWrites()
	b.ReportMetric(rtt, "tcp-rtt-s")
	b.ReportMetric(r.p50.Seconds()/rtt, "p50/rtt")
	b.ReportMetric(r.p99.Seconds()/rtt, "p99/rtt")
}

// One broker's link falls to a tenth, under a quarter of the capacity. The result is that of the first 5 s with 0.9 of
// the load and a p99 under 2 s, or else of the 5 s that start after 35 s.
func BenchmarkDegraded(b *testing.B) {
	const window, limit = 5, 35 // seconds
	for _, role := range []string{"follower", "leader"} {
		b.Run(role, func(b *testing.B) {
			c := startCluster(b, 100, near)
			offered := c.measureTCPRate() / 4
			replicas, producers := spread(2), load{clients: 2}
			if role == "follower" {
				replicas = layout{{c.b, c.controller, c.a}, {c.controller, c.b, c.a}}
				producers = load{buffer: 8e6}
			}
			c.createTopic(orders, replicas)
			windows := slices.Repeat([]phase{{offered, window}}, limit/window+1)
			writes := c.write(producers, append([]phase{{offered, 2}}, windows...)...)
			writes.next()
			c.network.SetLink(c.a, Shape{Mbit: 10})
			r, after := writes.next(), 0
			for after < limit && (r.rate < 0.9*offered || r.p99 >= 2*time.Second) {
				r = writes.next()
				after += window
			}
			b.ReportMetric(r.rate/offered, "writes/offered")
			b.ReportMetric(r.p99.Seconds(), "p99-s")
			b.ReportMetric(float64(after), "after-s")
		})
	}
}
