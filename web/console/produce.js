// Producing, resending and downloading records.
import { TIMEOUT_MS, bytesOf, call, check, fetchRecords, kafka, metadata } from "./api.js";
import { FORMATS, indentJson, isJson, isTruncated, textOf } from "./fields.js";
import { area, choice, count, dialog, field, form, go, h, notice, pairs, save, size, url } from "./ui.js";
/** @import {Message, Partition} from "./api.js" */
/** @import {Field, Item} from "./fields.js" */

const RESEND_BYTES = 1.4e6; // As base64, it must fit the 2 MiB of a call.
const DOWNLOAD_BYTES = 256e6;
const PLAIN = "Text, stored as it is";
const strict = new TextDecoder("utf-8", { ignoreBOM: true, fatal: true });

/** @param {string} topic */
const partitionsOf = async (topic) => check((await metadata([topic])).topics[0]).partitions;
/** @param {Item} item */
const fieldsOf = (item) => [item, ...item.headers].flatMap((pair) => [pair.key, pair.value]);
/** @param {Item} item */
const bytesIn = (item) => fieldsOf(item).reduce((bytes, content) => bytes + (content?.size ?? 0), 0);

/** Without `index`, the partition follows from the key. @param {Partition[]} partitions @param {Message} batch @param {boolean} keyed @param {number} [index] */
async function produce(partitions, batch, keyed, index) {
  index ??= (keyed ? batch.hash : Date.now()) % partitions.length;
  const partition = partitions[index];
  if (!(partition?.leaderId >= 0)) throw new Error(`Partition ${index} does not exist or has no leader.`);
  const request = { transactionalId: null, acks: -1, timeoutMs: TIMEOUT_MS, topicData: [{ name: partition.topic, partitionData: [{ index, records: batch.records }] }] };
  const result = check((await kafka("Produce", request, partition.leaderId)).responses[0].partitionResponses[0]);
  return url("topic", { id: partition.topic, from: "Offset", at: result.baseOffset, partition: String(index) });
}

/** The choice between a schema and plain text. @param {string} label @param {string} part @param {Message} [found] */
function encodingFields(label, part, found) {
  if (!found) return [];
  const { subject, format, schema, error } = found;
  return [choice(`${label} format`, `${part}Format`, [`JSON, encoded with ${subject}${error ? "" : ` (${FORMATS[format]})`}`, PLAIN]),
    format === "protobuf" ? field(`${label} message`, `${part}Message`, { placeholder: "The schema's first" }) : "",
    error ? notice(`${subject}: ${error}`, "warn") : h("details", "", h("summary", "", `${label} schema`), h("pre", { tabIndex: 0 }, indentJson(schema) ?? schema))];
}

/** The members of a `batch` call for the key or value. @param {string} part @param {string | null} text @param {Record<string, string>} values @param {Message} [found] */
function encoding(part, text, values, found) {
  if (!found || text === null || values[`${part}Format`] === PLAIN) return { [part]: text };
  const isString = found.format === "avro" && /^\s*("string"|\{\s*"type"\s*:\s*"string")/.test(found.schema);
  const json = isString && !(text.startsWith('"') && isJson(text)) ? JSON.stringify(text) : text;
  return { [part]: json, [`${part}Schema`]: { message: values[`${part}Message`]?.trim() } };
}

/** @param {string} topic */
export function produceDialog(topic) {
  const encodings = h("div");
  const lookup = call("topic-schemas", { topic }).then((schemas) => {
    encodings.append(...encodingFields("Key", "key", schemas.key), ...encodingFields("Value", "value", schemas.value));
    return schemas;
  });
  lookup.catch((error) => encodings.append(notice(error)));
  let accepted = "";
  dialog("Produce a record", form([
    field("Key", "key", { placeholder: "null" }), area("Value", "value"), field("Null value (tombstone)", "tombstone", { type: "checkbox" }), encodings,
    area("Headers, one NAME=VALUE per line", "headers"), field("Partition", "partition", { type: "number", min: "0", placeholder: "By key, as the Java producer" }),
  ], "Produce", async (values) => {
    if (values.tombstone && values.value) throw new Error("A tombstone has no value.");
    const schemas = await lookup;
    const record = { topic, ...encoding("key", values.key || null, values, schemas.key),
      ...encoding("value", values.tombstone ? null : values.value, values, schemas.value), headers: pairs(values.headers) };
    const batch = await call("batch", record);
    if (batch.warning && accepted !== JSON.stringify(record)) {
      accepted = JSON.stringify(record);
      throw new Error(`Nothing was produced yet: ${batch.warning}. Choose Produce again to accept that.`);
    }
    go(await produce(await partitionsOf(topic), batch, values.key !== "", values.partition ? Number(values.partition) : undefined));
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
export function resendDialog(source, items, warning = "") {
  const [queue, progress] = [inLogOrder(items), h("p", { className: "muted", role: "status" })];
  const what = items.length === 1 ? "1 record" : `${count(items.length)} records`;
  let [sent, first] = [0, ""];
  dialog(`Resend ${what}`, h("p", "", "The copies have the same key, value and headers, and the current time. Consumers see them as new records."),
    warning && notice(warning, "warn"), form([
    field("To topic", "topic", { required: true, value: source }), choice("Partition", "partitioning", ["Same number", "By key, as the Java producer"]), progress,
  ], `Send ${what}`, async (values) => {
    const partitions = await partitionsOf(values.topic.trim());
    const same = values.partitioning === "Same number";
    const [large, homeless] = [queue.find((item) => bytesIn(item) > RESEND_BYTES), queue.find((item) => same && !partitions[item.partition])];
    if (large) throw new Error(`Offset ${large.offset} of partition ${large.partition} is over the limit of ${size(RESEND_BYTES)}. Download it for dohle produce.`);
    if (homeless) throw new Error(`The topic has no partition ${homeless.partition}. Choose By key.`);
    for (; sent < queue.length && progress.isConnected; sent++) {
      const { key, value, headers, partition } = await whole(source, queue[sent]);
      const address = await produce(partitions, await call("batch", { key, value, headers }), key !== null, same ? partition : undefined);
      first ||= address;
      progress.textContent = `${count(sent + 1)} of ${count(queue.length)} sent. Close to stop.`;
    }
    if (progress.isConnected) go(queue.length === 1 ? first : url("topic", { id: partitions[0].topic }));
  }));
}

/** A copy is outside any transaction, so it would make an aborted record visible. @param {string} source @param {Item[]} items */
export function resendAllDialog(source, items) {
  const committed = items.filter((item) => !item.transaction);
  const warning = `Records of aborted or undecided transactions are left out: ${count(items.length - committed.length)}.`;
  if (committed.length) resendDialog(source, committed, committed.length < items.length ? warning : "");
  else dialog("Nothing to resend", notice(warning, "warn"));
}
