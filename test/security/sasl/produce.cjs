// Produces one record to topic t with each SASL mechanism of kafkajs. Arguments: KAFKAJS-PATH ADDRESS PASSWORD JWT.
const [library, address, password, jwt] = process.argv.slice(2);
const { Kafka } = require(library);

async function main() {
  for (const mechanism of ["plain", "scram-sha-256", "scram-sha-512", "oauthbearer"]) {
    const sasl = { mechanism, username: "alice", password, oauthBearerProvider: async () => ({ value: jwt }) };
    const producer = new Kafka({ brokers: [address], sasl, connectionTimeout: 30000 }).producer();
    await producer.connect();
    await producer.send({ topic: "t", messages: [{ value: "kafkajs" }] });
    await producer.disconnect();
  }
}

main();
