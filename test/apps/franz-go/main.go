// Usage: main BOOTSTRAP. Commits, aborts and fences transactions on topic "out", and prints the fenced producer's error.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var ctx = context.Background()

func main() {
	if args := os.Args[1:]; len(args) == 5 {
		logInAndWrite(args[0], args[1], args[2], args[3], args[4])
		return
	}
	if os.Args[1] == "send" {
		sendOnCommand(os.Args[2])
		return
	}
	first := producer()
	begin(first, "committed")
	must(first.EndTransaction(ctx, kgo.TryCommit))
	begin(first, "aborted")
	must(first.EndTransaction(ctx, kgo.TryAbort))
	begin(first, "fenced")
	second := producer()
	begin(second, "successor")
	fmt.Println(first.EndTransaction(ctx, kgo.TryCommit))
	must(second.EndTransaction(ctx, kgo.TryCommit))
}

func producer() *kgo.Client {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(os.Args[1]),
		kgo.TransactionalID("writer"),
		kgo.TransactionTimeout(10*time.Minute),
		kgo.DefaultProduceTopic("out"),
	)
	must(err)
	return client
}

func begin(client *kgo.Client, value string) {
	must(client.BeginTransaction())
	must(client.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr())
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
