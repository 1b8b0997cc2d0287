// Producing, resending and downloading records.
import { TIMEOUT_MS, bytesOf, call, check, fetchRecords, kafka, metadata } from "./api.js";
import { isTruncated, textOf } from "./fields.js";
import { area, choice, count, dialog, field, form, go, h, pairs, save, size, url } from "./ui.js";
/** @import {Message, Partition} from "./api.js" */
/** @import {Field, Item} from "./fields.js" */

const RESEND_BYTES = 1.4e6; // As base64, it must fit the 2 MiB of a call.
const DOWNLOAD_BYTES = 256e6;
const strict = new TextDecoder("utf-8", { ignoreBOM: true, fatal: true });

/** @param {string} topic */
const partitionsOf = async (topic) => check((await metadata([topic])).topics[0]).partitions;
/** @param {Item} item */
const fieldsOf = (item) => [item, ...item.headers].flatMap((pair) => [pair.key, pair.value]);
/** @param {Item} item */
const bytesIn = (item) => fieldsOf(item).reduce((bytes, content) => bytes + (content?.size ?? 0), 0);

/** Without `index`, the partition follows from the key. @param {Partition[]} partitions @param {Message} record @param {number} [index] */
async function produce(partitions, record, index) {
  const batch = await call("batch", record);
  index ??= (record.key === null ? Date.now() : batch.hash) % partitions.length;
  const partition = partitions[index];
  if (!(partition?.leaderId >= 0)) throw new Error(`Partition ${index} does not exist or has no leader.`);
  const request = { transactionalId: null, acks: -1, timeoutMs: TIMEOUT_MS, topicData: [{ name: partition.topic, partitionData: [{ index, records: batch.records }] }] };
  const result = check((await kafka("Produce", request, partition.leaderId)).responses[0].partitionResponses[0]);
  return url("topic", { id: partition.topic, from: "Offset", at: result.baseOffset, partition: String(index) });
}

/** @param {string} topic */
export function produceDialog(topic) {
  dialog("Produce a record", form([
    field("Key", "key", { placeholder: "null" }), area("Value", "value"), field("Null value (tombstone)", "tombstone", { type: "checkbox" }),
    area("Headers, one NAME=VALUE per line", "headers"), field("Partition", "partition", { type: "number", min: "0", placeholder: "By key, as the Java producer" }),
  ], "Produce", async (values) => {
    if (values.tombstone && values.value) throw new Error("A tombstone has no value.");
    const record = { key: values.key || null, value: values.tombstone ? null : values.value, headers: pairs(values.headers) };
    go(await produce(await partitionsOf(topic), record, values.partition ? Number(values.partition) : undefined));
  }));
}

/** Reads the record again if the page has only its beginning. @param {string} topic @param {Item} item @returns {Promise<Item>} */
export async function whole(topic, item) {
  if (item.headers.length === item.headerCount && !fieldsOf(item).some(isTruncated)) return item;
  const { leaderId } = (await partitionsOf(topic))[item.partition];
  const [result] = await fetchRecords(leaderId, topic, [{ partition: item.partition, fetchOffset: item.offset }], { limit: 1, whole: true });
  const [record] = check(result).records;
  if (record?.offset !== item.offset) throw new Error(`Offset ${item.offset} of partition ${item.partition} no longer exists.`);
  return { ...record, partition: item.partition };
}

/** @param {string} name @param {Field} content */
function textOrBase64(name, content) {
  try {
    return { [name]: content && strict.decode(bytesOf(content.data)) };
  } catch {
    return { [`${name}Base64`]: content?.data };
  }
}

/** @param {Item[]} items */
const inLogOrder = (items) => items.toSorted((a, b) => a.partition - b.partition || a.offset - b.offset);

/** Saves the lines that `dohle consume --format json` prints. @param {string} topic @param {Item[]} items */
export async function download(topic, items) {
  const bytes = items.reduce((total, item) => total + bytesIn(item), 0);
  if (bytes > DOWNLOAD_BYTES) throw new Error(`These records have ${size(bytes)}, and the limit is ${size(DOWNLOAD_BYTES)}. Use dohle consume.`);
  const lines = [];
  for (const item of inLogOrder(items)) {
    const { partition, offset, time, key, value, headers } = await whole(topic, item);
    const list = headers.map((header) => ({ name: textOf(header.key), ...textOrBase64("name", header.key), ...textOrBase64("value", header.value) }));
    lines.push(JSON.stringify({ topic, partition, offset, timestamp: time, ...textOrBase64("key", key), ...textOrBase64("value", value),
      headers: list.length ? list : undefined }), "\n");
  }
  save(items.length === 1 ? `${topic}-${items[0].partition}-${items[0].offset}.jsonl` : `${topic}.jsonl`, lines);
}

/** Sends one record at a time, to keep their order. After an error, submitting again continues. @param {string} source @param {Item[]} items */
export function resendDialog(source, items) {
  const [queue, progress] = [inLogOrder(items), h("p", { className: "muted", role: "status" })];
  const what = items.length === 1 ? "1 record" : `${count(items.length)} records`;
  let [sent, first] = [0, ""];
  dialog(`Resend ${what}`, h("p", "", "The copies have the same key, value and headers, and the current time. Consumers see them as new records."), form([
    field("To topic", "topic", { required: true, value: source }), choice("Partition", "partitioning", ["Same number", "By key, as the Java producer"]), progress,
  ], `Send ${what}`, async (values) => {
    const partitions = await partitionsOf(values.topic.trim());
    const same = values.partitioning === "Same number";
    const [large, homeless] = [queue.find((item) => bytesIn(item) > RESEND_BYTES), queue.find((item) => same && !partitions[item.partition])];
    if (large) throw new Error(`Offset ${large.offset} of partition ${large.partition} is over the limit of ${size(RESEND_BYTES)}. Download it for dohle produce.`);
    if (homeless) throw new Error(`The topic has no partition ${homeless.partition}. Choose By key.`);
    for (; sent < queue.length && progress.isConnected; sent++) {
      const { key, value, headers, partition } = await whole(source, queue[sent]);
      const address = await produce(partitions, { key, value, headers }, same ? partition : undefined);
      first ||= address;
      progress.textContent = `${count(sent + 1)} of ${count(queue.length)} sent. Close to stop.`;
    }
    if (progress.isConnected) go(queue.length === 1 ? first : url("topic", { id: partitions[0].topic }));
  }));
}
