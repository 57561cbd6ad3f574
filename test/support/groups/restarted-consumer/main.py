"""The consumer of main.ts, on librdkafka."""
import sys

from confluent_kafka import Consumer, ShareConsumer

servers, protocol, topic = sys.argv[1:]
common = {"bootstrap.servers": servers, "group.id": topic}
print("started", flush=True)
if protocol == "share":
    consumer = ShareConsumer(common)
    poll = lambda: consumer.poll(0.1)
else:
    consumer = Consumer({**common, "group.protocol": protocol, "auto.offset.reset": "earliest"})
    poll = lambda: consumer.consume(100, 0.1)
consumer.subscribe([topic])
while True:
    for message in poll():
        if message.error() is None:
            print(message.value().decode(), flush=True)
