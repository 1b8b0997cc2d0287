import assert from "node:assert/strict";
import { test } from "node:test";
import { withDohle } from "dohle";
import { Kafka, Partitioners, logLevel } from "kafkajs";

test("the producer retries until the leader accepts", () => withDohle({ topics: { words: 1 } }, async (dohle) => {
  const rule = await dohle.fault("Produce", { error: "NOT_ENOUGH_REPLICAS", times: 2 });
  const kafka = new Kafka({ clientId: "words", brokers: dohle.bootstrap.split(","), logLevel: logLevel.NOTHING });
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  const [sent] = await producer.send({ topic: "words", messages: [{ value: "jackdaw" }] }).finally(() => producer.disconnect());

  assert.equal(sent.baseOffset, "0");
  assert.equal(await rule.fired(), 2);
  assert.equal((await dohle.requests("Produce", { client: "words" })).length, 3);
}));
