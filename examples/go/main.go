// Adds labels to a list, and gets the result as a member of a group. It needs Go 1.19 or later. In this folder:
//
//	go mod init labels && go mod tidy
//	go run . nats://127.0.0.1:7421 red green
//
// Or, with Debian's package golang-github-nats-io-go-nats-dev instead of modules:
//
//	GO111MODULE=off GOPATH=/usr/share/gocode go run . nats://127.0.0.1:7421 red green
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"sort"
	"strings"
)

func main() {
	if len(os.Args) < 3 {
		log.Fatal("usage: go run . SERVER[,SERVER…] LABEL…")
	}
	client, err := Connect(Options{Servers: strings.Split(os.Args[1], ","), Token: os.Getenv("CARILLON_TOKEN"), AskOwners: true})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	labels := Bucket[[]string]{Client: client, Name: "go-labels"}

	err = labels.Update(ctx, "annual report", func(siblings [][]string) []string {
		return union(append(siblings, os.Args[2:]))
	})
	if err != nil {
		log.Fatal(err)
	}

	err = labels.Consume(ctx, "printer", "", func(change Change[[]string]) error {
		if change.Op == "put" && change.Err == nil {
			fmt.Println(change.Key, union(change.Values))
			stop() // A service would go on.
		}
		return change.Err
	})
	if !errors.Is(err, context.Canceled) {
		log.Fatal(err)
	}
}

func union(lists [][]string) (all []string) {
	has := map[string]bool{}
	for _, list := range lists {
		for _, label := range list {
			if !has[label] {
				has[label], all = true, append(all, label)
			}
		}
	}
	sort.Strings(all)
	return all
}
