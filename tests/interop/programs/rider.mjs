// kafkajs as a pair of processes, as rider.py: argv = produce|consume, bootstrap, topic.
import { createInterface } from 'node:readline'
import { createRequire } from 'node:module'
const require = createRequire(process.env.KAFKAJS_HOME + '/')
const { Kafka, logLevel } = require('kafkajs')

const [role, bootstrap, topic] = process.argv.slice(2)
const kafka = new Kafka({ clientId: 'rider', brokers: bootstrap.split(','), logLevel: logLevel.WARN })

async function produce() {
  // Its default is acks=all without idempotence and with five retries, which may repeat a record, or give up.
  const producer = kafka.producer({ idempotent: true })
  await producer.connect()
  let waiting = []
  let sending = Promise.resolve()
  let partition = 0
  // Of one send() to several leaders it loses what went to the one that died, if a leader that has answered already
  // takes over (kafkajs issue 1303), whatever the brokers are. So a send() is for one partition here.
  const flush = () => {
    const messages = waiting.map((value) => ({ value, partition }))
    waiting = []
    partition = (partition + 1) % 3
    if (messages.length) sending = sending.then(() => producer.send({ topic, messages }))
    return sending
  }
  for await (const value of createInterface({ input: process.stdin })) {
    waiting.push(value)
    if (waiting.length >= 10) flush()
  }
  await flush()
  await producer.disconnect()
}

async function consume() {
  const consumer = kafka.consumer({ groupId: `group-${topic}` })
  const stopped = new Promise((done) => process.on('SIGTERM', done))
  await consumer.connect()
  await consumer.subscribe({ topics: [topic], fromBeginning: true })
  await consumer.run({
    eachMessage: async ({ partition, message }) => {
      process.stdout.write(`${partition} ${message.offset} ${message.value}\n`)
    },
  })
  await stopped
  await consumer.disconnect()
}

await (role === 'produce' ? produce() : consume())
process.exit(0) // connections to brokers that went may be left, and hold node
