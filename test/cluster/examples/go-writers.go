// The program of go-writers.ts. It runs instead of the main function of examples/go if GO_WRITERS is set, which saves a build.

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
)

const (
	roundsPerList = 4
	roundPause    = 100 * time.Millisecond
)

func init() {
	plan := os.Getenv("GO_WRITERS")
	if plan == "" {
		return
	}
	var given struct {
		Writers []struct {
			Options
			Reaches firewall
		}
		Hashed []string
	}
	must(json.Unmarshal([]byte(plan), &given))
	for _, text := range given.Hashed {
		fmt.Println("position", xxh32([]byte(text)))
	}
	var clients []*Client
	for _, writer := range given.Writers {
		writer.Timeout, writer.NATS = 20*time.Second, []nats.Option{nats.Timeout(20 * time.Second)}
		if writer.Reaches != "" {
			writer.NATS = append(writer.NATS, nats.SetCustomDialer(writer.Reaches))
		}
		client, err := Connect(writer.Options)
		must(err)
		clients = append(clients, client)
	}
	singleCalls(given.Writers[2].Options)
	for _, client := range clients[1:] {
		go consume(client)
	}
	writing, stop := context.WithCancel(context.Background())
	go func() {
		for round := 0; pause(writing, roundPause); round++ {
			writeInStep(clients, round)
		}
		fmt.Println("stopped writing")
	}()
	// Any input stops the writers, and its end stops the consumers too.
	os.Stdin.Read(make([]byte, 1))
	stop()
	io.ReadAll(os.Stdin)
	os.Exit(0)
}

// firewall lists the only addresses that a client can reach.
type firewall string

func (open firewall) Dial(network, address string) (net.Conn, error) {
	if !strings.Contains(string(open), address) {
		fmt.Println("blocked", address)
		return nil, errors.New("blocked")
	}
	return net.Dial(network, address)
}

// These calls may not fail, so their client is patient with a busy machine.
func singleCalls(options Options) {
	options.Timeout, options.NATS = time.Minute, []nats.Option{nats.Timeout(time.Minute), nats.PingInterval(time.Minute)}
	client, err := Connect(options)
	must(err)
	defer client.Close()
	ctx, notes := context.Background(), Bucket[string]{Client: client, Name: "notes"}
	show := func(err error) {
		must(err)
		found, err := notes.Get(ctx, "a")
		must(err)
		fmt.Println("call", found.Values, found.TTL.Round(time.Hour).Hours())
	}
	show(notes.Set(ctx, "a", "first"))
	notes.TTL = "7200"
	show(notes.Set(ctx, "a", "second"))
	show(notes.Delete(ctx, "a"))
	show(notes.Update(ctx, "a", func([]string) string { return "third" }))
	failure := notes.Set(ctx, "a", strings.Repeat("x", 20_000)).(*Error)
	fmt.Println("call", failure.Code, failure.Outcome)
	must(notes.Update(ctx, "text", func([]string) string { return "tea,milk" }))
	found, err := notes.Get(ctx, "text")
	must(err)
	fmt.Println("call", found.Values, found.contentType)
}

// writeInStep lets no writer write until all have read, so that every round has a conflict.
func writeInStep(clients []*Client, round int) {
	list := round / roundsPerList
	bucket := []string{"lists", "lists", "voted"}[list%3]
	key := fmt.Sprintf("list %d..%s", list, []string{"é", "\xff"}[list%2])
	var read, written sync.WaitGroup
	read.Add(len(clients))
	written.Add(len(clients))
	for number, client := range clients {
		item, lists := fmt.Sprintf("%d/%d", round, number), Bucket[[]string]{Client: client, Name: bucket}
		go func() {
			var once sync.Once
			defer written.Done()
			defer once.Do(read.Done)
			err := lists.Update(context.Background(), key, func(siblings [][]string) []string {
				once.Do(read.Done)
				read.Wait()
				if len(siblings) > 1 {
					fmt.Println("merged", item)
				}
				return union(append(siblings, []string{item}))
			})
			if err == nil {
				fmt.Printf("acknowledged %s %x %s\n", bucket, key, item)
			} else {
				mustBeTemporary(err)
			}
		}()
	}
	written.Wait()
}

// consume fails each complete list once, so the group sees its last item only if that change comes again.
func consume(client *Client) {
	lists, hasFailed := Bucket[[]string]{Client: client, Name: "lists"}, map[string]bool{}
	handle := func(change Change[[]string]) error {
		must(change.Err)
		items := union(change.Values)
		if len(items) == 3*roundsPerList && !hasFailed[change.Key] {
			hasFailed[change.Key] = true
			return errors.New("not yet")
		}
		for _, item := range items {
			fmt.Printf("consumed lists %x %s\n", change.Key, item)
		}
		return nil
	}
	for {
		mustBeTemporary(lists.Consume(context.Background(), "readers", "list", handle))
	}
}

// On a busy machine, an outage can outlast all attempts.
func mustBeTemporary(err error) {
	if !err.(*Error).isTemporary() {
		log.Fatal(err)
	}
	fmt.Println("failed", err)
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
