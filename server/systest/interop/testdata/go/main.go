// This command drives the Go clients: driver CLIENT ACTION BOOTSTRAP TOPIC [key=value ...]. See ../../doc.go.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"reflect"
	"strconv"
	"strings"
	"syscall"
	"time"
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
	clients := map[string]func(context.Context){"sarama": runSarama, "kafka-go": runKafkaGo, "franz-go": runFranzGo}
	clients[os.Args[1]](ctx)
}

func check(err error) {
	switch {
	case err == nil || errors.Is(err, context.Canceled):
	case action == "follow":
		fmt.Fprintln(os.Stderr, err)
	default:
		panic(err)
	}
}

// count implements the action of that name.
func count(send func(value []byte) error) {
	for i := 0; ; i++ {
		if err := send(fmt.Append(nil, i)); err != nil {
			fmt.Fprintln(os.Stderr, err)
		} else {
			fmt.Println(i)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// configure applies the properties named PREFIX.FIELD... to the durations and integers of a struct.
func configure(prefix string, config any) {
	for key, value := range properties {
		path, ok := strings.CutPrefix(key, prefix+".")
		if !ok {
			continue
		}
		field := reflect.ValueOf(config).Elem()
		for name := range strings.SplitSeq(path, ".") {
			field = field.FieldByName(name)
		}
		if n, err := strconv.Atoi(value); err == nil {
			field.SetInt(int64(n))
		} else {
			field.SetInt(int64(duration(value)))
		}
	}
}

func duration(text string) time.Duration {
	d, err := time.ParseDuration(text)
	if err != nil {
		panic(err)
	}
	return d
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
