// Usage: main.cjs IMAGE. Starts the image with Testcontainers' Kafka module, prints its address, and stops it at the end of the input.
const { once } = require('node:events')
const { KafkaContainer } = require('@testcontainers/kafka')

async function main() {
  const container = await new KafkaContainer(process.argv[2]).start()
  process.stdout.write(`${container.getHost()}:${container.getMappedPort(9093)}\n`)
  await once(process.stdin.resume(), 'end')
  await container.stop()
}

void main()
