package replication

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/golden"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/producer"
)

// TestScripts runs the scenarios in testdata. Those of package shard show the messages, and add clients.
//
//	brokers N               start N brokers
//	elect NODE ISR...       begin a leader epoch
//	publish                 repeat the committed assignment
//	truncate OFFSET EPOCH   order the next leader epoch to end the log at OFFSET, after a record of EPOCH
//	append NODE VALUE...    append one batch for each value
//	trim NODE OFFSET        advance the log start offset
//	restart NODE OFFSET     suspend the leader until "serve NODE", and restart its log
//	isolate NODE            cut the node off until "connect NODE"
//	stall NODE              stall its disk until "resume NODE"
//	run MS                  advance the clock
//	show                    print every replica
func TestScripts(t *testing.T) {
	golden.Scripts(t, func(*testing.T) golden.Player {
		var c *cluster
		return func(words []string) ([]string, error) {
			if words[0] == "brokers" {
				n, err := strconv.Atoi(words[1])
				c = newCluster(n)
				return nil, err
			}
			var output strings.Builder
			c.output = &output
			err := c.play(words[0], words[1:])
			return strings.FieldsFunc(output.String(), func(r rune) bool { return r == '\n' }), err
		}
	})
}

func (c *cluster) play(verb string, words []string) error {
	var args []event.NodeID
	for _, word := range words {
		if number, err := strconv.Atoi(word); err == nil {
			args = append(args, event.NodeID(number))
		}
	}
	switch verb {
	case "elect":
		c.elect(args[0], args[1:]...)
	case "publish":
		c.publish()
	case "truncate":
		c.assignment.Truncation = event.Truncation{
			Epoch: c.assignment.LeaderEpoch + 1, Offset: int64(args[0]), LastEpoch: int32(args[1]),
		}
	case "append":
		for _, value := range words[1:] {
			c.node(args[0]).append(batchOf(-1, value))
		}
	case "trim":
		n := c.node(args[0])
		n.step(func(out *event.Buf) { n.set.Trim(n.p, int64(args[1]), out) })
	case "restart":
		n := c.node(args[0])
		n.suspended = true
		n.step(func(out *event.Buf) { n.set.Restart(n.p, int64(args[1]), producer.New(1), out) })
	case "serve":
		c.node(args[0]).suspended = false
	case "isolate", "connect":
		c.node(args[0]).isolated = verb == "isolate"
	case "stall", "resume":
		c.node(args[0]).stalled = verb == "stall"
	case "run":
		c.run(event.Time(args[0]) * event.Millisecond)
	case "show":
		c.show()
	default:
		return fmt.Errorf("unknown verb %q", verb)
	}
	return nil
}
