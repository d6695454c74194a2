// The program of go-faults.test.ts. It runs instead of the main function of examples/go if GO_FAULT is set.

package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
)

var always = context.Background()

func init() {
	faults := map[string]func(){
		"types":        updateTypes,
		"counts":       incrementNumbers,
		"lost-count":   loseCountReply,
		"start":        startBesideSilent,
		"moves":        moveOften,
		"blocked":      blockWrites,
		"full":         fillSocket,
		"late":         deliverLate,
		"earlier-host": func() { replaceDeadlines("Carillon-Deadlines:$1") },
		"wrong-clock":  func() { replaceDeadlines("Carillon-Deadline: 1000000000000") },
	}
	if play := faults[os.Getenv("GO_FAULT")]; play != nil {
		play()
		os.Exit(0)
	}
}

// A tap decides what becomes of each write to a socket.
type tap func(to *tapped, data []byte) (int, error)

type tapped struct {
	net.Conn
	write    tap
	deadline time.Time
}

func (write tap) Dial(network, address string) (net.Conn, error) {
	conn, err := net.Dial(network, address)
	return &tapped{Conn: conn, write: write}, err
}

func (t *tapped) Write(data []byte) (int, error) { return t.write(t, data) }

func (t *tapped) SetWriteDeadline(deadline time.Time) error {
	t.deadline = deadline
	return nil
}

func passOn(to *tapped, data []byte) (int, error) { return to.Conn.Write(data) }

// The client sends no pings, so they rescue no test.
func tappedBucket(timeout time.Duration, write tap) Bucket[string] {
	options := []nats.Option{nats.SetCustomDialer(write), nats.Timeout(time.Minute), nats.PingInterval(time.Hour)}
	client, err := Connect(Options{Servers: os.Args[1:], Timeout: timeout, NATS: options})
	must(err)
	return Bucket[string]{Client: client, Name: os.Getenv("GO_FAULT")}
}

func toDraft([]string) string { return "draft" }

func updateTypes() {
	client := tappedBucket(time.Minute, passOn).Client
	values := []any{1, []int{1}, map[string]int{"a": 1}, 1, 1}
	for at, name := range []string{"counter", "set", "map", "consistent", "plain"} {
		bucket := Bucket[any]{Client: client, Name: name}
		failure, _ := bucket.Update(always, "a", func([]any) any { return values[at] }).(*Error)
		found, err := bucket.Get(always, "a")
		must(err)
		fmt.Println(name, failure != nil && failure.Outcome == "refused", found.Values)
	}
}

func incrementNumbers() {
	client := tappedBucket(time.Minute, passOn).Client
	for _, name := range []string{"plain", "consistent"} {
		show := func(ttl, key string, by int64) {
			count, left, err := Bucket[int64]{Client: client, Name: name, TTL: ttl}.Increment(always, key, by)
			if failure, ok := err.(*Error); ok {
				fmt.Println(name, failure.Code, failure.Outcome)
			} else {
				fmt.Println(name, count, left.Round(time.Hour).Hours(), err)
			}
		}
		show("", "hits", 1<<53-1)
		show("", "hits", 1)
		show("7200", "hits", -(1<<53 - 1))
		show("36000", "hits", -3)
		must(Bucket[string]{Client: client, Name: name}.Set(always, "text", "five"))
		show("", "text", 1)
		found, err := Bucket[int64]{Client: client, Name: name}.Get(always, "hits")
		fmt.Println(name, found.Values, err)
	}
}

// loseCountReply acts like a proxy that delivers an increment, and drops its client before the reply.
func loseCountReply() {
	direct := Bucket[int64]{Client: tappedBucket(time.Minute, passOn).Client, Name: os.Getenv("GO_FAULT")}
	var sent atomic.Int32
	bucket := tappedBucket(time.Minute, func(to *tapped, data []byte) (int, error) {
		if bytes.Contains(data, []byte(".kv.update.")) && sent.Add(1) == 1 {
			_, _, err := direct.Increment(always, "a", 1)
			must(err)
			return len(data), to.Close()
		}
		return passOn(to, data)
	})
	_, _, err := bucket.Increment(always, "a", 1)
	fmt.Println(err.(*Error).Outcome, "sent", sent.Load())
	fmt.Println(bucket.Increment(always, "a", 1))
}

func startBesideSilent() {
	servers := os.Args[1:]
	for count := 0; count < 2; count++ {
		silent, err := net.Listen("tcp", "127.0.0.1:0")
		must(err)
		defer silent.Close()
		servers = append(servers, silent.Addr().String())
	}
	var err error
	// Waiting for a silent server would take longer than the test may.
	for count := 0; count < 5 && err == nil; count++ {
		_, err = Connect(Options{Servers: servers, NATS: []nats.Option{nats.Timeout(time.Hour)}})
	}
	fmt.Println(err)
	_, err = Connect(Options{Servers: os.Args[1:], Cluster: "yard"})
	fmt.Println(err)
}

func moveOften() {
	client := tappedBucket(time.Minute, passOn).Client
	move := func() int {
		client.server.retire()
		server, err := client.anyServer(always)
		must(err)
		return len(server.Servers())
	}
	first := move()
	fmt.Println(move()-first, move()-first)
}

func blockWrites() {
	ctx, cancel := context.WithCancel(always)
	bucket := tappedBucket(time.Minute, func(to *tapped, data []byte) (int, error) {
		if bytes.Contains(data, []byte(".kv.set.")) {
			cancel()
			time.Sleep(time.Hour)
		}
		return passOn(to, data)
	})
	fmt.Println(bucket.Set(ctx, "a", "sent").(*Error).Outcome)
	fmt.Println(bucket.Set(ctx, "a", "not sent").(*Error).Outcome)
}

func fillSocket() {
	var hasFailed atomic.Bool
	bucket := tappedBucket(time.Minute, func(to *tapped, data []byte) (int, error) {
		if bytes.Contains(data, []byte(".kv.set.")) && !hasFailed.Swap(true) {
			fmt.Println("limited", !to.deadline.IsZero() && time.Until(to.deadline) <= 2*pingInterval)
			return 0, os.ErrDeadlineExceeded
		}
		return passOn(to, data)
	})
	first := bucket.Client.server
	fmt.Println(bucket.Set(always, "a", "lost").(*Error).Outcome, "closed", first.IsClosed())
	fmt.Println(bucket.Set(always, "a", "stored"))
}

// deliverLate acts like a proxy that drops its client, and passes its last request on afterwards.
func deliverLate() {
	var held atomic.Pointer[string]
	bucket := tappedBucket(5*time.Second, func(to *tapped, data []byte) (int, error) {
		if text := string(data); strings.Contains(text, ".kv.create.") && held.CompareAndSwap(nil, &text) {
			return len(data), to.Close()
		}
		return passOn(to, data)
	})
	patient := tappedBucket(time.Minute, passOn)
	must(bucket.Update(always, "a", toDraft))
	must(patient.Delete(always, "a"))

	proxy, err := net.Dial("tcp", strings.TrimPrefix(os.Args[1], "nats://"))
	must(err)
	io.WriteString(proxy, "CONNECT {\"headers\":true}\r\nSUB _INBOX.> 1\r\n"+*held.Load())
	for lines := bufio.NewScanner(proxy); lines.Scan(); {
		if strings.HasPrefix(lines.Text(), "HMSG ") && strings.Contains(*held.Load(), strings.Fields(lines.Text())[1]) {
			fmt.Println("answered")
			break
		}
	}
	found, err := patient.Get(always, "a")
	fmt.Println(found.Values, err)
}

// The replacement has to be as long as the header.
func replaceDeadlines(replacement string) {
	header := regexp.MustCompile(`Carillon-Deadline: (\d+)`)
	var deadlines atomic.Int32
	bucket := tappedBucket(time.Minute, func(to *tapped, data []byte) (int, error) {
		if header.Match(data) {
			deadlines.Add(1)
		}
		return passOn(to, header.ReplaceAll(data, []byte(replacement)))
	})
	must(bucket.Update(always, "a", toDraft))
	must(bucket.Update(always, "b", toDraft))
	found, err := bucket.Get(always, "a")
	fmt.Println(found.Values, err, "deadlines", deadlines.Load())
}
