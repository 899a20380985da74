// kafkajs over TLS with every mechanism: argv = bootstrap, CA file, password, token.
// Prints one JSON line: mechanism → records received.
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
const require = createRequire(process.env.KAFKAJS_HOME + '/')
const { Kafka, logLevel } = require('kafkajs')

const [bootstrap, ca, password, token] = process.argv.slice(2)
const sleep = (ms) => new Promise((done) => setTimeout(done, ms))
const logins = {
  'SCRAM-SHA-256': { username: 'admin', password },
  'SCRAM-SHA-512': { username: 'other', password },
  PLAIN: { username: 'admin', password },
  OAUTHBEARER: { oauthBearerProvider: async () => ({ value: token }) },
}

async function visit(mechanism) {
  const topic = `kafkajs-${mechanism}`
  const kafka = new Kafka({
    brokers: [bootstrap],
    ssl: { ca: [readFileSync(ca, 'utf-8')] },
    sasl: { mechanism: mechanism.toLowerCase(), ...logins[mechanism] },
    logLevel: logLevel.ERROR,
  })
  const admin = kafka.admin()
  await admin.connect()
  await admin.createTopics({ topics: [{ topic }], waitForLeaders: true })
  await admin.disconnect()
  const producer = kafka.producer()
  await producer.connect()
  await producer.send({ topic, messages: [{ value: 'one' }] })
  await sleep(2500) // longer than a session
  await producer.send({ topic, messages: [{ value: 'two' }] })
  await producer.disconnect()
  const found = []
  const consumer = kafka.consumer({ groupId: topic })
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => { found.push(message.value.toString()) } })
  for (let tries = 0; found.length < 2 && tries < 600; tries++) await sleep(100)
  await consumer.disconnect()
  return [mechanism, found]
}

console.log(JSON.stringify(Object.fromEntries(await Promise.all(Object.keys(logins).map(visit)))))
