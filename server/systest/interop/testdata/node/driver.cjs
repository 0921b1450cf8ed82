// Drives the Node.js clients: driver.cjs CLIENT ACTION BOOTSTRAP TOPIC. See ../../doc.go.
const { once } = require('node:events')
const { readFileSync } = require('node:fs')
const { setTimeout: sleep } = require('node:timers/promises')

const [client, action, bootstrap, topic] = process.argv.slice(2)
const brokers = bootstrap.split(',')
const stopped = once(process, 'SIGTERM')
const lines = () => readFileSync(0, 'utf8').trim().split('\n').map(line => line.split(' '))
const show = message => console.log(`${message.key} ${message.value ?? null}`)

const properties = process.argv.slice(6).map(arg => arg.split('='))

// options returns the properties named OBJECT.NAME, whose values are JSON.
const options = object => Object.fromEntries(properties
  .filter(([key]) => key.startsWith(`${object}.`))
  .map(([key, value]) => [key.slice(object.length + 1), JSON.parse(value)]))

function security () {
  const p = Object.fromEntries(properties)
  return p['sasl.mechanism'] && {
    ssl: { ca: readFileSync(p['ssl.ca.location']) },
    sasl: {
      mechanism: p['sasl.mechanism'],
      username: p['sasl.username'],
      password: p['sasl.password'],
      oauthBearerProvider: async () => ({ value: p['sasl.password'] })
    }
  }
}

async function kafkajs () {
  const { Kafka } = require('kafkajs')
  const logCreator = () => entry => console.error(JSON.stringify(entry.log))
  const kafka = new Kafka({ brokers, logCreator, ...security(), ...options('Kafka') })
  if (action === 'produce') {
    const producer = kafka.producer()
    await producer.connect()
    await producer.send({ topic, messages: lines().map(([key, value]) => ({ key, value })) })
    await producer.disconnect()
  } else if (action === 'count') {
    const producer = kafka.producer(options('producer'))
    await producer.connect()
    for (let i = 0; ; i++) {
      await producer.send({ topic, messages: [{ value: `${i}` }] }).then(() => console.log(`${i}`), console.error)
      await sleep(100)
    }
  } else if (action === 'transact') {
    const producer = kafka.producer({ transactionalId: topic, maxInFlightRequests: 1, idempotent: true })
    await producer.connect()
    for (const [i, [outcome, ...keys]] of lines().entries()) {
      const transaction = await producer.transaction()
      await transaction.send({ topic, messages: keys.map(key => ({ key, value: outcome })) })
      await transaction.sendOffsets({
        consumerGroupId: `${topic}-input`,
        topics: [{ topic, partitions: [{ partition: 0, offset: `${i + 1}` }] }]
      })
      await transaction[outcome]()
    }
    await producer.disconnect()
  } else {
    const consumer = kafka.consumer({ groupId: topic, ...options('consumer') })
    await consumer.connect()
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({ eachMessage: async ({ message }) => show(message) })
    await stopped
    await consumer.disconnect()
  }
}

async function platformatic () {
  const { Consumer, Producer, stringDeserializers, stringSerializers } = require('@platformatic/kafka')
  const common = { clientId: 'interop', bootstrapBrokers: brokers }
  if (action === 'produce') {
    const producer = new Producer({ ...common, serializers: stringSerializers })
    await producer.send({ messages: lines().map(([key, value]) => ({ topic, key, value })) })
    await producer.close()
    return
  }
  const consumer = new Consumer({
    ...common, groupId: topic, deserializers: stringDeserializers, ...options('consumer')
  })
  const stream = await consumer.consume({ topics: [topic], mode: 'committed', fallbackMode: 'earliest' })
  stream.on('data', show)
  await stopped
  await consumer.close(true)
}

({ kafkajs, platformatic })[client]()
