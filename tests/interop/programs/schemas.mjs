// Serializers of Confluent's JavaScript client: REGISTRY-URL TOPIC. Prints what came back, as one line of JSON.
import { createRequire } from 'node:module'

const require = createRequire(`${process.env.CLIENT_HOME}/package.json`)
const { SchemaRegistryClient, SerdeType, AvroSerializer, AvroDeserializer, JsonSerializer, JsonDeserializer, ProtobufSerializer,
  ProtobufDeserializer } = require('@confluentinc/schemaregistry')
const { create, createFileRegistry } = require('@bufbuild/protobuf')
const { FileDescriptorProtoSchema } = require('@bufbuild/protobuf/wkt')

const [url, topic] = process.argv.slice(2)
const client = new SchemaRegistryClient({ baseURLs: [url] })
const reader = new SchemaRegistryClient({ baseURLs: [url] }) // its cache is empty
const found = {}

const avro = (fields) => JSON.stringify({ type: 'record', name: 'Order', fields })
const id = { name: 'id', type: 'int' }
await client.register(`${topic}-avro-value`, { schemaType: 'AVRO', schema: avro([id]) })
const old = await new AvroSerializer(client, SerdeType.VALUE, { useLatestVersion: true }).serialize(`${topic}-avro`, { id: 7 })
await client.register(`${topic}-avro-value`, { schemaType: 'AVRO', schema: avro([id, { name: 'note', type: 'string', default: '-' }]) })
found.avro = await new AvroDeserializer(reader, SerdeType.VALUE, { useLatestVersion: true }).deserialize(`${topic}-avro`, old)

const schema = JSON.stringify({ type: 'object', properties: { id: { type: 'integer' } }, required: ['id'] })
await client.register(`${topic}-json-value`, { schemaType: 'JSON', schema })
const json = await new JsonSerializer(client, SerdeType.VALUE, { useLatestVersion: true, validate: true }).serialize(`${topic}-json`, { id: 8 })
found.json = await new JsonDeserializer(reader, SerdeType.VALUE, {}).deserialize(`${topic}-json`, json)

const file = create(FileDescriptorProtoSchema, {
  name: 'order.proto', package: 'shop', syntax: 'proto3',
  messageType: [{ name: 'Order', field: [{ name: 'id', jsonName: 'id', number: 1, type: 5, label: 1 }] }]
})
const types = createFileRegistry(file, () => undefined)
const Order = types.getMessage('shop.Order')
const serializer = new ProtobufSerializer(client, SerdeType.VALUE, { autoRegisterSchemas: true })
serializer.registry.add(Order)
const proto = await serializer.serialize(`${topic}-proto`, create(Order, { id: 9 }))
found.protobuf = { id: (await new ProtobufDeserializer(reader, SerdeType.VALUE, {}).deserialize(`${topic}-proto`, proto)).id }
console.log(JSON.stringify(found))
process.exit(0)
