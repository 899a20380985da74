// The modules rpk-transform/schemas and @redpanda-data/transform-sdk-sr. Both call the worker synchronously.
{
  const host = $registry
  const TYPES = ["AVRO", "PROTOBUF", "JSON"]
  function $call(...args) {
    const response = host(...args)
    if (response[0] === "!") throw new Error(response.slice(1))
    return response
  }
  const $bytes = (data) => (typeof data === "string" ? new TextEncoder().encode(data) : data?.array?.() ?? new Uint8Array(data))
  // 64-bit integers become BigInt where a Number would round them.
  const $exact = (_, value, { source }) => (typeof value === "number" && !Number.isSafeInteger(value) && /^-?\d+$/.test(source) ? BigInt(source) : value)
  const $digits = (_, value) => (typeof value === "bigint" ? JSON.rawJSON(`${value}`) : value)

  function $lookup(request) {
    const { id, version, type, text, references } = JSON.parse($call("request", JSON.stringify(request)))
    const schema = { schema: text, format: TYPES.indexOf(type), references: references.map(([name, subject, version]) => ({ name, subject, version })) }
    return { schema, subject: request.subject, version, id }
  }
  globalThis.$schemas = {
    decode: function $decode(data, subject = "") {
      const text = $call("decode", $bytes(data).toBase64(), `${subject}`)
      return /\d{16}/.test(text) ? JSON.parse(text, $exact) : JSON.parse(text)
    },
    encode: function $encode(subject, value, message = "") {
      return Uint8Array.fromBase64($call("encode", JSON.stringify(value ?? null, $digits), `${subject}`, `${message}`))
    },
    SchemaFormat: { Avro: 0, Protobuf: 1, JSON: 2 },
    newClient: () => ({
      lookupSchemaById: (id) => $lookup({ id }).schema,
      lookupSchemaByVersion: (subject, version) => $lookup({ subject, version }),
      lookupLatestSchema: (subject) => $lookup({ subject }),
      createSchema: (subject, { schema, format, references = [] }) =>
        $lookup({ subject, text: schema, type: TYPES[format], references: references.map((each) => [each.name, each.subject, each.version]) }),
    }),
    decodeSchemaID(data) {
      const bytes = $bytes(data)
      if (bytes.length < 5 || bytes[0] !== 0) throw new Error("the data does not start with a schema id")
      const rest = bytes.slice(5)
      return {
        id: new DataView(bytes.buffer, bytes.byteOffset).getInt32(1),
        rest: typeof data === "string" ? new TextDecoder().decode(rest) : data instanceof ArrayBuffer ? rest.buffer : rest,
      }
    },
    encodeSchemaID(id, data) {
      const bytes = $bytes(data)
      const tagged = new Uint8Array(5 + bytes.length)
      new DataView(tagged.buffer).setInt32(1, id)
      tagged.set(bytes, 5)
      return tagged
    },
  }
}
