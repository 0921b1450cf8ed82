// This command drives the Go clients: driver CLIENT ACTION BOOTSTRAP TOPIC [key=value ...]. See ../../doc.go.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
)

var (
	action, brokers, topic = os.Args[2], strings.Split(os.Args[3], ","), os.Args[4]
	properties             = map[string]string{}
)

func main() {
	for _, arg := range os.Args[5:] {
		key, value, _ := strings.Cut(arg, "=")
		properties[key] = value
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	map[string]func(context.Context){"sarama": runSarama, "kafka-go": runKafkaGo, "franz-go": runFranzGo}[os.Args[1]](ctx)
}

func check(err error) {
	if err != nil && !errors.Is(err, context.Canceled) {
		panic(err)
	}
}

func lines() (fields [][]string) {
	input, err := io.ReadAll(os.Stdin)
	check(err)
	for line := range strings.Lines(string(input)) {
		fields = append(fields, strings.Fields(line))
	}
	return fields
}

func show(key, value []byte) {
	if value == nil {
		value = []byte("null")
	}
	fmt.Printf("%s %s\n", key, value)
}
