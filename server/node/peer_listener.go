package node

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/net/peer"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/metrics"
)

const maxHelloBytes = 64 << 10

// handshakeSet holds the inter-broker connections that have not yet authenticated and begun a request. At the limit it
// closes the oldest, so that stalled connections cannot keep brokers out.
type handshakeSet struct {
	mu      sync.Mutex
	sockets []net.Conn // oldest first
}

func (h *handshakeSet) add(socket net.Conn, limit int) {
	h.trim(limit - 1)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.sockets = append(h.sockets, socket)
}

func (h *handshakeSet) remove(socket net.Conn) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.sockets = slices.DeleteFunc(h.sockets, func(s net.Conn) bool { return s == socket })
}

// trim closes all but the newest n sockets.
func (h *handshakeSet) trim(n int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for ; len(h.sockets) > n; h.sockets = h.sockets[1:] {
		_ = h.sockets[0].Close() // its goroutine reports the failure
	}
}

// acceptPeer starts serving a socket of the inter-broker listener.
func (s *Server) acceptPeer(socket net.Conn) {
	limits := s.updatePeerLimits()
	s.handshakes.add(socket, limits.share[quorumClass]+limits.share[replicationClass]+extraPeerConns)
	s.served.Go(func() {
		defer s.recoverFatal()
		c, err := s.identifyPeer(socket)
		s.handshakes.remove(socket)
		if err == nil {
			s.start(c)
			return
		}
		if !errors.Is(err, io.EOF) && !s.stopping.Load() { // a port probe is not a failure
			s.counters.Connections.Rejected(metrics.UnidentifiedPeer)
			s.warnings.warn("peer", "connection rejected on the inter-broker listener",
				"client", socket.RemoteAddr().String(), "reason", err.Error())
		}
		_ = socket.Close() // it may already be closed
	})
}

// identifyPeer authenticates a broker, and reads enough to tell whether it connects for itself or for a client.
func (s *Server) identifyPeer(socket net.Conn) (*connection, error) {
	if err := socket.SetDeadline(time.Now().Add(s.config.FirstRequest)); err != nil {
		return nil, err
	}
	node := event.NoNode
	if secure, ok := socket.(*certs.Conn); ok {
		err := secure.Handshake()
		if err != nil {
			return nil, fmt.Errorf("TLS handshake: %w", err)
		}
		node, err = s.peerListener.tls.NodeOf(secure.ConnectionState().PeerCertificates[0])
		if err != nil {
			return nil, err
		}
		if err := nodeCredential(node).check(s.Image()); err != nil {
			return nil, err
		}
	}
	head, err := readHead(socket)
	if err != nil {
		return nil, err
	}
	var addressee *event.BrokerID
	if kafka.KeyOf(head[4:]) != kafka.KeyAPIVersions { // That response tells a client that it has the wrong listener.
		hello, err := readHello(socket, head)
		if err != nil {
			return nil, err
		}
		if err := s.respondToHello(socket, hello); err != nil {
			return nil, err
		}
		if hello.Client != nil {
			c := newDelegatedConnection(socket, s, hello.Client)
			c.credential = nodeCredential(node)
			return c, nil
		}
		addressee = &hello.To
		head, err = readHead(socket)
		if err != nil {
			return nil, err
		}
	}
	c := newConnection(socket, s, true)
	c.certified, c.credential, c.addressee, c.head = node, nodeCredential(node), addressee, head
	if kafka.KeyOf(head[4:]) == kafka.KeyFetch {
		return c, c.readFirstFetch()
	}
	return c, nil
}

// respondToHello tells the sender who this broker is. It returns an error if the sender wanted another.
func (s *Server) respondToHello(socket net.Conn, hello event.Hello) error {
	self := s.peers.Identify(event.NodeID(s.config.NodeID))
	if _, err := socket.Write(api.EncodeHelloResponse(self)); err != nil {
		return err
	}
	err := api.CheckBroker(self, hello.To)
	if err != nil {
		// Closing with unread requests would reset the connection, and the sender might not get the response.
		_, _ = io.CopyN(io.Discard, socket, maxHelloBytes)
	} else if hello.Client != nil && self != hello.To {
		return errors.New("a broker connects for a client, but one of the two has not joined a cluster yet")
	}
	return err
}

// readHead reads the length and the API key of a frame.
func readHead(socket net.Conn) ([]byte, error) {
	head := make([]byte, 4+2)
	_, err := io.ReadFull(socket, head)
	return head, err
}

// readHello reads the rest of a connection's first frame.
func readHello(socket net.Conn, head []byte) (hello event.Hello, _ error) {
	if key := kafka.KeyOf(head[4:]); key != kafka.KeyHello {
		return hello, fmt.Errorf("the connection starts with API key %d instead of Hello. If it comes from a broker, "+
			"compare the TLS settings and the releases; %s", key, api.OlderBrokerRemedy)
	}
	frame, err := readFrame(io.MultiReader(bytes.NewReader(head), socket), maxHelloBytes)
	if err != nil {
		return hello, err
	}
	return api.DecodeHello(frame)
}

// readFirstFetch completes c.head and finds the shard that it fetches from, so that replication needs no other worker.
func (c *connection) readFirstFetch() error {
	frame, err := readFrame(io.MultiReader(bytes.NewReader(c.head), c.socket), int32(c.server.limitsOf(c).Frame))
	if err != nil {
		return err
	}
	c.head = append(c.head[:4], frame...)
	a := c.apis.Get().(*api.API)
	defer c.apis.Put(a)
	c.lane = peer.LaneOf(a.Decode(event.RequestID{}, frame).Body)
	return nil
}

// checkSender rejects a request that claims another node ID than the connection's certificate, or that comes from
// another cluster than the one that this broker has joined since the Hello.
func (c *connection) checkSender(request event.Body) error {
	if to := c.addressee; to != nil {
		if err := api.CheckBroker(c.server.peers.Identify(to.Node), *to); err != nil {
			return &closeError{metrics.AuthenticationFailed, err.Error()}
		}
	}
	if c.certified == event.NoNode {
		return nil
	}
	if claimed, ok := event.SenderOf(request); ok && claimed != c.certified {
		return &closeError{metrics.AuthenticationFailed,
			fmt.Sprintf("request from broker %d with the certificate of broker %d", claimed, c.certified)}
	}
	return nil
}
