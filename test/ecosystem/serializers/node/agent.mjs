// The serializers of Confluent's JavaScript client and of KafkaJS; ../README.md has the protocol.
import { createRequire } from "node:module";
import { createInterface } from "node:readline";

// Confluent's package is CommonJS, and must share its instance of the Protobuf library.
const require = createRequire(import.meta.url);
const confluent = require("@confluentinc/schemaregistry");
const { SchemaRegistry } = require("@kafkajs/confluent-schema-registry");
const { create, createFileRegistry, createMutableRegistry, fromJson } = require("@bufbuild/protobuf");
const { FileDescriptorSetSchema } = require("@bufbuild/protobuf/wkt");

const CLASSES = { AVRO: "Avro", PROTOBUF: "Protobuf", JSON: "Json" };
const mapValues = (object, change) => Object.fromEntries(Object.entries(object).map(([name, value]) => [name, change(value)]));

function connectConfluent({ url, login }) {
  const basicAuthCredentials = login ? { credentialsSource: "USER_INFO", userInfo: login } : undefined;
  return new confluent.SchemaRegistryClient({ baseURLs: [url], basicAuthCredentials });
}

function connectKafkaJs({ url, login }) {
  const [username, password] = login.split(":");
  return new SchemaRegistry({ host: url, auth: login ? { username, password } : undefined, retry: { retries: 0 } });
}

const clients = {
  "confluent-javascript": {
    // For Avro and JSON Schema, it derives the schema from the record, unless it uses the latest version.
    async write(request) {
      const { schema, mode, topic } = request;
      const config = { autoRegisterSchemas: mode === "register" || mode === "header", useLatestVersion: mode === "latest", validate: true };
      if (mode === "header") config.schemaIdSerializer = confluent.HeaderSchemaIdSerializer;
      config.normalizeSchemas = request.normalize ?? false;
      let record = request.record;
      if (schema.schemaType === "PROTOBUF") {
        const order = createFileRegistry(fromJson(FileDescriptorSetSchema, request.descriptors)).getMessage(request.message ?? "shop.Order");
        config.registry = createMutableRegistry(order);
        record = create(order, record);
      }
      const serializer = new confluent[`${CLASSES[schema.schemaType]}Serializer`](connectConfluent(request), confluent.SerdeType.VALUE, config);
      const headers = {};
      const value = await serializer.serialize(topic, record, headers);
      return { value: value.toString("hex"), headers: mapValues(headers, (data) => data.toString("hex")) };
    },

    async read(request) {
      const Deserializer = confluent[`${CLASSES[request.schema.schemaType]}Deserializer`];
      const deserializer = new Deserializer(connectConfluent(request), confluent.SerdeType.VALUE, { validate: true });
      const headers = mapValues(request.headers, (data) => Buffer.from(data, "hex"));
      return { record: await deserializer.deserialize(request.topic, Buffer.from(request.value, "hex"), headers) };
    },
  },

  kafkajs: {
    async write(request) {
      const registry = connectKafkaJs(request);
      const subject = `${request.topic}-value`;
      const schema = { type: request.schema.schemaType, schema: request.schema.schema, references: request.schema.references };
      const id = await {
        register: async () => (await registry.register(schema, { subject })).id,
        lookup: () => registry.getRegistryIdBySchema(subject, schema),
        latest: () => registry.getLatestSchemaId(subject),
      }[request.mode]();
      return { value: (await registry.encode(id, request.record)).toString("hex"), headers: {} };
    },

    async read(request) {
      return { record: await connectKafkaJs(request).decode(Buffer.from(request.value, "hex")) };
    },
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  const request = JSON.parse(line);
  const answer = await clients[request.client][request.do](request).catch((error) => ({ error: error.stack, status: error.status }));
  console.log(JSON.stringify(answer, (name, value) => (name === "$typeName" ? undefined : value)));
}
