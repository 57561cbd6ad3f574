package main

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Usage: main send BOOTSTRAP. Sends records on command; test/oracle/refusals/senders.ts describes the lines.
func sendOnCommand(bootstrap string) {
	clients := map[string]*kgo.Client{}
	fmt.Println("ready")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		topic := words[0]
		if clients[topic] == nil {
			timeoutMs, _ := strconv.Atoi(words[1])
			client, err := kgo.NewClient(
				kgo.SeedBrokers(bootstrap),
				kgo.ClientID(topic),
				kgo.DefaultProduceTopic(topic),
				kgo.RecordPartitioner(kgo.ManualPartitioner()),
				kgo.ProducerBatchMaxBytes(16384),
				kgo.ProducerBatchCompression(kgo.NoCompression()),
				kgo.ManualFlushing(),
				kgo.RecordDeliveryTimeout(time.Duration(timeoutMs)*time.Millisecond),
				// With the default of 5 s, a record can time out before the client asks again for a topic that was missing.
				kgo.MetadataMinAge(250*time.Millisecond),
			)
			must(err)
			clients[topic] = client
		}
		go send(clients[topic], topic, strings.Split(strings.Join(words[2:], ","), ","))
	}
}

func send(client *kgo.Client, topic string, records []string) {
	outcomes := make([]string, len(records))
	var pending sync.WaitGroup
	pending.Add(len(records))
	for index, text := range records {
		fields := strings.Split(text, ":")
		size, _ := strconv.Atoi(fields[1])
		record := kgo.StringRecord(fmt.Sprintf("%-*s", size, fields[0]))
		if fields[2] != "" {
			record.Key = []byte(fields[2])
		}
		client.Produce(ctx, record, func(_ *kgo.Record, err error) {
			outcomes[index] = outcomeOf(err)
			pending.Done()
		})
	}
	must(client.Flush(ctx))
	pending.Wait()
	fmt.Println(topic, strings.Join(outcomes, " "))
}

func outcomeOf(err error) string {
	var refusal *kerr.Error
	switch {
	case err == nil:
		return "ok"
	case errors.Is(err, kgo.ErrRecordTimeout):
		return "ErrRecordTimeout"
	case errors.As(err, &refusal):
		return refusal.Message
	}
	return strings.ReplaceAll(err.Error(), " ", "-")
}
