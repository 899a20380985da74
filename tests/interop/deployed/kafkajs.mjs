// The kafkajs driver: the folder with its node_modules, then the command line that clients.py describes.
import { createRequire } from 'node:module'
import { text } from 'node:stream/consumers'

const [home, command, bootstrap, topic, argument] = process.argv.slice(2)
const { CompressionTypes, Kafka, logLevel } = createRequire(home + '/')('kafkajs')
const logCreator = () => ({ log }) => console.error(JSON.stringify(log))
const kafka = new Kafka({ brokers: [bootstrap], logLevel: logLevel.ERROR, logCreator })

async function produce() {
  const lines = (await text(process.stdin)).trim().split('\n').map((line) => line.split(' '))
  const messages = lines.map(([timestamp, key, value]) => ({ timestamp: Number(timestamp), key, value }))
  const producer = kafka.producer()
  await producer.connect()
  await producer.send({ topic, messages, compression: argument === 'gzip' ? CompressionTypes.GZIP : CompressionTypes.None })
  await producer.disconnect()
}

async function consume(groupId) {
  const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 500 })
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({
    eachMessage: async ({ partition, message: { offset, timestamp, key, value } }) =>
      console.log([partition, offset, timestamp, key.toString('hex'), value.toString('hex')].join()),
  })
  await text(process.stdin)
  await consumer.disconnect()
}

async function seek() {
  const admin = kafka.admin()
  const groupId = `${topic}-seek`
  await admin.connect()
  await admin.setOffsets({ groupId, topic, partitions: await admin.fetchTopicOffsetsByTimestamp(topic, Number(argument)) })
  await admin.disconnect()
  await consume(groupId)
}

await { produce, consume, seek }[command](argument)
