"""Usage: main.py librdkafka|aiokafka BOOTSTRAP. Sends records on command; test/oracle/refusals/senders.ts describes the lines."""
import asyncio
import logging
import sys
from concurrent.futures import ThreadPoolExecutor

from aiokafka import AIOKafkaProducer
from confluent_kafka import KafkaException, Producer

client, bootstrap = sys.argv[1:]
producers = {}


class RetryReporter(logging.Handler):
    """aiokafka shows a retry only in its log."""

    def emit(self, record):
        if "retrying" in record.msg and record.args and hasattr(record.args[0], "topic"):
            print("retrying", record.args[0].topic, flush=True)


logging.getLogger("aiokafka.producer.sender").addHandler(RetryReporter())


def records_of(sends):
    for record in ",".join(sends).split(","):
        name, size, key = record.split(":")
        yield key.encode() or None, name.ljust(int(size)).encode()


def send_with_librdkafka(topic, timeout_ms, records):
    if topic not in producers:
        producers[topic] = Producer(
            {
                "bootstrap.servers": bootstrap,
                "client.id": topic,
                "enable.idempotence": True,
                "batch.size": 16384,
                "linger.ms": 200,
                "message.timeout.ms": timeout_ms,
                "log_level": 0,
            }
        )
    outcomes = [None] * len(records)

    def note(index):
        return lambda error, _: outcomes.__setitem__(index, error.name() if error else "ok")

    for index, (key, value) in enumerate(records):
        try:
            producers[topic].produce(topic, value, key, partition=0, on_delivery=note(index))
        except KafkaException as error:
            outcomes[index] = error.args[0].name()
    producers[topic].flush()
    return outcomes


async def send_with_aiokafka(topic, timeout_ms, records):
    if topic not in producers:
        producers[topic] = AIOKafkaProducer(
            bootstrap_servers=bootstrap, client_id=topic, enable_idempotence=True, request_timeout_ms=timeout_ms
        )
        await producers[topic].start()
    pending = []
    try:
        for key, value in records:
            pending.append(await producers[topic].send(topic, value, key, partition=0))
        refusal = []
    except Exception as error:
        refusal = [error] * (len(records) - len(pending))
    results = await asyncio.gather(*pending, return_exceptions=True) + refusal
    return [type(each).__name__ if isinstance(each, BaseException) else "ok" for each in results]


async def answer(line):
    topic, timeout_ms, *sends = line.split()
    args = topic, int(timeout_ms), list(records_of(sends))
    sending = send_with_aiokafka(*args) if client == "aiokafka" else asyncio.to_thread(send_with_librdkafka, *args)
    print(topic, *await sending, flush=True)


async def main():
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(32))
    print("ready", flush=True)
    tasks = []
    while line := await asyncio.to_thread(sys.stdin.readline):
        tasks.append(asyncio.create_task(answer(line)))


asyncio.run(main())
