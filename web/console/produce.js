// Producing, resending and downloading records.
import { TIMEOUT_MS, bytesOf, call, check, errorNames, isDenied, kafka, metadata, sleep, sum } from "./api.js";
import { FORMATS, indentJson, isJson, textOf } from "./fields.js";
import { Export, wholeRecord } from "./search.js";
import { area, choice, count, dialog, field, form, go, h, notice, pairs, save, size, url } from "./ui.js";
/** @import {Message, Partition} from "./api.js" */
/** @import {Field, Item} from "./fields.js" */
/** @import {Search} from "./search.js" */
/** @typedef {{done: boolean, next: (options: Message, wanted: () => boolean) => Promise<Message | null>}} Source Such as an Export. */

const RESEND_BYTES = 1.4e6; // As base64, it must fit the 2 MiB of a call.
const BATCH_BYTES = 256e3;
const FIELD_OVERHEAD_BYTES = 50; // In the JSON of a call.
const DOWNLOAD_BYTES = 256e6;
const PRODUCER_ATTEMPTS = 20;
const PLAIN = "Text, stored as it is";
const [KEEP_KEYS, SAME_NUMBER, BY_KEY] = ["The key's partition", "Same number", "By key, as the Java producer"];
/** The leader may have appended the batch before it returned one of these. */
const UNCERTAIN = ["UNKNOWN_SERVER_ERROR", "NOT_LEADER_OR_FOLLOWER", "REQUEST_TIMED_OUT", "NOT_ENOUGH_REPLICAS_AFTER_APPEND", "KAFKA_STORAGE_ERROR"];
/** These may be the fault of one record of a batch, or of its size. */
const DIVISIBLE = ["CORRUPT_MESSAGE", "MESSAGE_TOO_LARGE", "RECORD_LIST_TOO_LARGE", "INVALID_RECORD"];
const strict = new TextDecoder("utf-8", { ignoreBOM: true, fatal: true });

/** @param {string} topic @returns {Promise<Partition[]>} */
const partitionsOf = async (topic) => check((await metadata([topic])).topics[0]).partitions;
/** @param {Item} item */
const fieldsOf = (item) => [item, ...item.headers].flatMap((pair) => [pair.key, pair.value]);
/** @param {Item} item */
const bytesIn = (item) => sum(fieldsOf(item).map((content) => content?.size ?? 0));
/** @param {number} number */
const recordCount = (number) => (number === 1 ? "1 record" : `${count(number)} records`);

/** The list from this record on. @param {string} id @param {{partition: number, offset: number, transaction?: string}} record @param {boolean} open Shows its details. */
export const recordUrl = (id, { partition, offset, transaction }, open = false) =>
  url("topic", { id, record: `${partition}-${offset}`, ...(transaction && { isolation: "read_uncommitted" }), ...(open && { open: "on" }) });

/** The id and epoch of a new idempotent producer. Empty if the broker gives none; then Produce reports any missing permission. @returns {Promise<Message>} */
async function newProducer(attempt = 1) {
  try {
    const { producerId, producerEpoch } = await kafka("InitProducerId", { transactionalId: null, transactionTimeoutMs: TIMEOUT_MS });
    return { producerId, producerEpoch };
  } catch (error) {
    if (attempt === PRODUCER_ATTEMPTS || !String(error).includes("COORDINATOR_LOAD_IN_PROGRESS")) return {};
    await sleep(100);
    return newProducer(attempt + 1);
  }
}

/** The partition's response, or `lost` with the reason. @param {Partition[]} partitions @param {number} index @param {Message} batch @returns {Promise<Message>} */
async function produce(partitions, index, batch) {
  const partition = partitions[index];
  if (!(partition?.leaderId >= 0)) throw new Error(`Partition ${index} does not exist or has no leader.`);
  const request = { transactionalId: null, acks: -1, timeoutMs: TIMEOUT_MS, topicData: [{ name: partition.topic, partitionData: [{ index, records: batch.records }] }] };
  return kafka("Produce", request, partition.leaderId).then((response) => response.responses[0].partitionResponses[0], (error) => {
    if (isDenied(error) || /^(could not connect|log in first)/.test(error.message)) throw error;
    return { lost: error.message };
  });
}

/** @param {Message} result Of produce(). */
const isUncertain = (result) => result.lost !== undefined || UNCERTAIN.includes(errorNames[result.errorCode]);

/** The first offset. @param {Message} result Of produce(). @param {Message} batch @param {string} what @returns {number} */
function stored(result, batch, what) {
  if (!isUncertain(result)) return check(result).baseOffset;
  const advice = batch.idempotent ? ". Trying again in this dialog stores nothing twice" : ", so look at the topic before you try again";
  throw new Error(`${what} may have been stored${advice}. There was no confirmation: ${result.lost ?? errorNames[result.errorCode]}`);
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
  /** By the form's values, the batches that may have been stored. @type {Map<string, {batch: Message, partition: number}>} */
  const unconfirmed = new Map();
  dialog("Produce a record", form([
    field("Key", "key", { placeholder: "null" }), area("Value", "value"), field("Null value (tombstone)", "tombstone", { type: "checkbox" }), encodings,
    area("Headers, one NAME=VALUE per line", "headers"), field("Partition", "partition", { type: "number", min: "0", placeholder: "By key, as the Java producer" }),
  ], "Produce", async (values) => {
    if (values.tombstone && values.value) throw new Error("A tombstone has no value.");
    const schemas = await lookup;
    const record = { topic, ...encoding("key", values.key || null, values, schemas.key),
      ...encoding("value", values.tombstone ? null : values.value, values, schemas.value), headers: pairs(values.headers) };
    const earlier = unconfirmed.get(JSON.stringify(values));
    const batch = earlier?.batch ?? await call("batch", { ...record, ...await newProducer(), sequence: 0 });
    if (batch.warning && accepted !== JSON.stringify(record)) {
      accepted = JSON.stringify(record);
      throw new Error(`Nothing was produced yet: ${batch.warning}. Choose Produce again to accept that.`);
    }
    const partitions = await partitionsOf(topic);
    const partition = earlier?.partition ?? (values.partition ? Number(values.partition) : (values.key ? batch.hash : Date.now()) % partitions.length);
    const result = await produce(partitions, partition, batch);
    if (isUncertain(result)) unconfirmed.set(JSON.stringify(values), { batch, partition });
    go(recordUrl(topic, { partition, offset: stored(result, batch, "The record") }));
  }));
}

// ---- downloading ----

/** @param {string} name @param {Field} content */
function textOrBase64(name, content) {
  try {
    return { [name]: content && strict.decode(bytesOf(content.data)) };
  } catch {
    return { [`${name}Base64`]: content?.data };
  }
}

/** The line that `dohle consume --format json` prints. @param {string} topic @param {Item} item */
function lineOf(topic, { partition, offset, time, key, value, headers }) {
  const list = headers.map((header) => ({ name: textOf(header.key), ...textOrBase64("name", header.key), ...textOrBase64("value", header.value) }));
  return `${JSON.stringify({ topic, partition, offset, timestamp: time, ...textOrBase64("key", key), ...textOrBase64("value", value),
    headers: list.length ? list : undefined })}\n`;
}

/** @param {string} topic @param {Item} item */
export const downloadRecord = async (topic, { partition, offset }) =>
  save(`${topic}-${partition}-${offset}.jsonl`, [lineOf(topic, await wholeRecord(topic, partition, offset))]);

/** Opens a dialog for work that ends when it is closed. @param {string} title @param {(progress: HTMLElement) => Promise<unknown>} work */
function progressDialog(title, work) {
  const progress = h("p", { role: "status" }, "Searching the whole range. Close to stop.");
  dialog(title, progress);
  return work(progress).catch((error) => progress.replaceWith(notice(error)));
}

/** @param {string} topic @param {Search} search */
export const downloadAll = (topic, search) => progressDialog("Download", async (progress) => {
  const source = search.whole();
  const parts = [];
  let [bytes, records] = [0, 0];
  while (!source.done) {
    const response = await source.next({ whole: true }, () => progress.isConnected);
    if (!response) return;
    bytes += sum(response.records.map(bytesIn));
    records += response.records.length;
    if (bytes > DOWNLOAD_BYTES) throw new Error(`The result is larger than ${size(DOWNLOAD_BYTES)}. Narrow the search, or use dohle consume.`);
    parts.push(new Blob(response.records.map((/** @type {Item} */ item) => lineOf(topic, item))));
    progress.textContent = `${recordCount(records)} so far, and ${count(response.later.left)} offsets left to search. Close to stop.`;
  }
  if (!progress.isConnected) return;
  save(`${topic}.jsonl`, parts);
  progress.textContent = `Saved ${recordCount(records)}. ${source.omissions}`;
});

// ---- resending ----

/**
 * Equal partition counts give a key the same number under any partitioner, but only if one has placed the original.
 * @param {Item} item @param {string} rule @param {number} total The target's partitions. @param {{total: number, same: boolean}} source
 */
function targetOf({ key, hash = 0, partition }, rule, total, source) {
  if (rule === SAME_NUMBER || (rule === KEEP_KEYS && source.same)) {
    if (partition >= total) throw new Error(`The topic has no partition ${partition}. Choose "${BY_KEY}".`);
    return partition;
  }
  const target = (key ? hash : partition) % total;
  if (rule === BY_KEY || total !== source.total || target === partition) return target;
  throw new Error(`The Java producer would put a key of partition ${partition} into partition ${target}. Choose "${SAME_NUMBER}" or "${BY_KEY}".`);
}

/** The copying of records to one topic. After an error, run() goes on with the record that failed. */
class Resending {
  /** Read, but not sent yet. @type {Item[]} */
  queue = [];
  sent = 0;
  firstUrl = "";
  /** @type {Message | undefined} */
  #producer;
  /** The next sequence number of each partition. @type {Map<number, number>} */
  #sequences = new Map();
  /** The broker recognizes a repeated batch only if it has as many records and the same partition. @type {{index: number, items: Item[]} | undefined} */
  #unconfirmed;

  /** @param {string} from @param {string} to @param {Source} source */
  constructor(from, to, source) {
    this.from = from;
    this.to = to;
    this.source = source;
  }

  /** Sends a batch, or its halves if it is refused. @param {Partition[]} partitions @param {number} index @param {Item[]} items */
  async #send(partitions, index, items) {
    const [{ partition, offset }] = items;
    const first = `Offset ${offset} of partition ${partition}`;
    if (bytesIn(items[0]) > RESEND_BYTES) throw new Error(`${first} is over the limit of ${size(RESEND_BYTES)}. Download it for dohle produce.`);
    this.#producer ??= await newProducer();
    const sequence = this.#sequences.get(index) ?? 0;
    const batch = await call("copies", { ...this.#producer, sequence, records: items.map(({ key, value, headers }) => ({ key, value, headers })) });
    const result = await produce(partitions, index, batch);
    if (isUncertain(result)) this.#unconfirmed = { index, items };
    if (items.length > 1 && DIVISIBLE.includes(errorNames[result.errorCode])) {
      for (const half of [items.slice(0, items.length >> 1), items.slice(items.length >> 1)]) await this.#send(partitions, index, half);
      return;
    }
    const base = stored(result, batch, items.length > 1 ? `The next ${recordCount(items.length)}` : first);
    const done = new Set(items);
    this.#unconfirmed = undefined;
    if (batch.idempotent) this.#sequences.set(index, sequence + items.length);
    this.firstUrl ||= recordUrl(this.to, { partition: index, offset: base });
    this.queue = this.queue.filter((item) => !done.has(item));
    this.sent += items.length;
  }

  /** One batch at a time, which keeps the order in each partition. @param {string} rule @param {() => boolean} wanted @param {() => void} changed */
  async run(rule, wanted, changed) {
    const partitions = await partitionsOf(this.to);
    const source = { total: (await partitionsOf(this.from)).length, same: this.from === this.to };
    if (this.#unconfirmed) await this.#send(partitions, this.#unconfirmed.index, this.#unconfirmed.items).finally(changed);
    while (wanted() && (this.queue.length || !this.source.done)) {
      if (!this.queue.length) {
        this.queue = (await this.source.next({ whole: true }, wanted))?.records ?? [];
        continue;
      }
      const targets = this.queue.map((item) => targetOf(item, rule, partitions.length, source));
      let bytes = 0;
      const batch = this.queue.filter((_, i) => targets[i] === targets[0])
        .filter((item, i) => (bytes += bytesIn(item) + fieldsOf(item).length * FIELD_OVERHEAD_BYTES) <= BATCH_BYTES || i === 0);
      await this.#send(partitions, targets[0], batch).finally(changed);
    }
  }
}

/** @param {string} from @param {number} total @param {() => Source} open Reads the records from the first. @param {string} warning */
function resendDialog(from, total, open, warning) {
  const progress = h("p", { className: "muted", role: "status" });
  const topic = field("To topic", "topic", { required: true, value: from });
  const target = () => topic.querySelector("input")?.value.trim() ?? "";
  /** By target, so that each gets all the records once. @type {Map<string, Resending>} */
  const attempts = new Map();
  const show = () => {
    const sent = attempts.get(target())?.sent ?? 0;
    progress.textContent = [...attempts.values()].filter((attempt) => attempt.sent).map((attempt) => `${count(attempt.sent)} of ${count(total)} sent to ${attempt.to}.`).join(" ");
    element.querySelector("button")?.replaceChildren(sent ? `Send the remaining ${count(total - sent)}` : `Send ${recordCount(total)}`);
  };
  const element = form([topic, choice("Partition", "partitioning", [KEEP_KEYS, SAME_NUMBER, BY_KEY]), progress], `Send ${recordCount(total)}`, async (values) => {
    const attempt = attempts.get(target()) ?? new Resending(from, target(), open());
    attempts.set(attempt.to, attempt);
    await attempt.run(values.partitioning, () => progress.isConnected, show);
    if (!progress.isConnected) return;
    if (attempt.sent !== total) throw new Error(`${recordCount(attempt.sent)} instead of ${count(total)} were sent, because ${from} has changed since they were counted.`);
    go(total === 1 ? attempt.firstUrl : url("topic", { id: attempt.to }));
  });
  topic.oninput = show;
  dialog(`Resend ${recordCount(total)}`,
    h("p", "", "The copies have the same key, value and headers, and the current time. Consumers see them as new records. Close to stop."),
    warning && notice(warning, "warn"), element);
}

/** @param {string} topic @param {Item} item @param {string} warning */
export const resendRecordDialog = (topic, { partition, offset }, warning) => resendDialog(topic, 1, () => ({
  done: false,
  async next() {
    const records = [await wholeRecord(topic, partition, offset)];
    this.done = true;
    return { records };
  },
}), warning);

/** A copy is outside any transaction, so it would make an aborted record visible. @param {string} topic @param {Search} search */
export const resendAllDialog = (topic, search) => progressDialog("Resend", async (progress) => {
  const counting = search.whole();
  const { request, cursor } = counting;
  let [matches, uncommitted] = search.isWhole ? [search.items.length, search.items.filter((item) => item.transaction).length] : [0, 0];
  if (search.isWhole) Object.assign(counting, { done: true, undecoded: search.totals.undecoded });
  while (!counting.done) {
    const response = await counting.next({ count: true }, () => progress.isConnected);
    if (!response) return;
    matches += response.matches;
    uncommitted += response.uncommitted;
    progress.textContent = `${recordCount(matches)} so far, and ${count(response.later.left)} offsets left to search. Close to stop.`;
  }
  if (!progress.isConnected) return;
  const warning = `${uncommitted ? `Records of aborted or undecided transactions are left out: ${count(uncommitted)}.` : ""} ${counting.omissions}`.trim();
  if (matches === uncommitted) throw new Error(`There is nothing to resend. ${warning}`);
  progress.closest("dialog")?.close();
  resendDialog(topic, matches - uncommitted, () => new Export({ ...request, onlyCommitted: true }, cursor), warning);
});
