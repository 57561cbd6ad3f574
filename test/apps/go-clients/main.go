// Usage: main franz-go|sarama BOOTSTRAP PARTITIONS. Writes each line of the input to one of the first PARTITIONS
// partitions of topic "orders". A failed record ends the program. With "consume" for PARTITIONS, it prints that topic.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Short, so that the client also asks a broker that is cut off.
const metadataAge = 200 * time.Millisecond

type sender func(partition int32, value string)

func main() {
	if os.Args[3] == "consume" {
		map[string]func([]string){"franz-go": readFranz, "sarama": readSarama}[os.Args[1]](strings.Split(os.Args[2], ","))
		return
	}
	open := map[string]func([]string) (sender, func()){"franz-go": openFranz, "sarama": openSarama}[os.Args[1]]
	send, flush := open(strings.Split(os.Args[2], ","))
	count, err := strconv.Atoi(os.Args[3])
	must(err)
	lines := bufio.NewScanner(os.Stdin)
	for n := 0; lines.Scan(); n++ {
		send(int32(n%count), lines.Text())
	}
	flush()
}

func openFranz(brokers []string) (sender, func()) {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(brokers...),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(metadataAge),
		kgo.MetadataMaxAge(metadataAge),
		// So that it has buffered records when a request for metadata fails.
		kgo.ProducerLinger(2*metadataAge),
	)
	must(err)
	send := func(partition int32, value string) {
		record := &kgo.Record{Topic: "orders", Partition: partition, Value: []byte(value)}
		client.Produce(context.Background(), record, func(_ *kgo.Record, err error) { must(err) })
	}
	return send, func() { must(client.Flush(context.Background())) }
}

func openSarama(brokers []string) (sender, func()) {
	config := sarama.NewConfig()
	config.Metadata.RefreshFrequency = metadataAge
	config.Net.MaxOpenRequests = 1
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Partitioner = sarama.NewManualPartitioner
	config.Producer.Return.Successes = true
	producer, err := sarama.NewSyncProducer(brokers, config)
	must(err)
	send := func(partition int32, value string) {
		message := &sarama.ProducerMessage{Topic: "orders", Partition: partition, Value: sarama.StringEncoder(value)}
		_, _, err := producer.SendMessage(message)
		must(err)
	}
	return send, func() { must(producer.Close()) }
}

func readFranz(brokers []string) {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(brokers...),
		kgo.ConsumeTopics("orders"),
		kgo.MetadataMinAge(metadataAge),
		kgo.MetadataMaxAge(metadataAge),
	)
	must(err)
	for {
		fetches := client.PollFetches(context.Background())
		must(fetches.Err())
		fetches.EachRecord(func(record *kgo.Record) { fmt.Println(string(record.Value)) })
	}
}

func readSarama(brokers []string) {
	consumer, err := sarama.NewConsumer(brokers, sarama.NewConfig())
	must(err)
	partitions, err := consumer.Partitions("orders")
	must(err)
	for _, partition := range partitions {
		reader, err := consumer.ConsumePartition("orders", partition, sarama.OffsetOldest)
		must(err)
		go func() {
			for message := range reader.Messages() {
				fmt.Println(string(message.Value))
			}
			panic("the consumer has given up")
		}()
	}
	select {}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
