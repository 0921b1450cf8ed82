package process

import (
	"io"
	"net"
	"time"
)

// pingTimeout limits one attempt. A broker holds requests until it has recovered.
const pingTimeout = 5 * time.Second

// pingRequest is a Metadata v1 request with no topics.
var pingRequest = []byte{
	0, 0, 0, 14, // bytes that follow
	0, 3, 0, 1, // key, version
	0, 0, 0, 7, // correlation id
	0xff, 0xff, // no client id
	0, 0, 0, 0, // no topic
}

// ping returns nil if the broker at address has recovered and responds.
func ping(address string) error {
	c, err := net.DialTimeout("tcp", address, pingTimeout)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // does not affect the result
	if err := c.SetDeadline(time.Now().Add(pingTimeout)); err != nil {
		return err
	}
	if _, err := c.Write(pingRequest); err != nil {
		return err
	}
	_, err = io.ReadFull(c, make([]byte, 8)) // length and correlation id
	return err
}
