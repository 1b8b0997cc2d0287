// The record browser.
import { EARLIEST, LATEST, TIMEOUT_MS, byLeader, bytesOf, call, check, kafka, metadata, offsets } from "./api.js";
import { Table, area, button, card, choice, count, dialog, field, form, go, h, hex, notice, pairs, poll, size, time, url } from "./ui.js";
/** @import {Message, Partition} from "./api.js" */
/** @import {Page} from "./ui.js" */
/** @typedef {{size: number, data: string} | null} Field `data` is base64, and may be truncated. */
/** @typedef {{key: Field, value: Field}} Pair */
/** @typedef {Pair & {partition: number, offset: number, time: number, headers: Pair[]}} Item */

const KEPT_RECORDS = 5000;
const KEPT_BYTES = 64e6;
const SCAN_MS = 3000;
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** @param {Field} content */
const textOf = (content) => (content ? decoder.decode(bytesOf(content.data)) : "");
/** @param {Field} content */
const beginning = (content) => textOf(content && { ...content, data: content.data.slice(0, 400) });
/** @param {string} text */
const isBinary = (text) => /[^\P{Cc}\t\r\n]|\uFFFD./su.test(text);

/** @param {Field} content */
function preview(content) {
  if (!content) return h("i", "muted", "null");
  const text = beginning(content);
  return h("code", "", isBinary(text) ? [...bytesOf(content.data.slice(0, 64))].map(hex).join(" ") : text);
}

/** Indents the tokens as they are, since parsing would round long numbers. @param {string} text @returns {string | null} */
function indentJson(text) {
  try {
    JSON.parse(text);
  } catch {
    return null;
  }
  let depth = 0;
  const newline = () => `\n${"  ".repeat(Math.min(depth, 40))}`;
  return text.replace(/"(?:[^"\\]|\\.)*"|\{\}|\[\]|[{}[\],:]|\s+/g, (token) => {
    if (token === "{" || token === "[") depth++;
    if (token === "}" || token === "]") depth--;
    if (["{", "[", ","].includes(token)) return token + newline();
    if (["}", "]"].includes(token)) return newline() + token;
    return token === ":" ? ": " : token.trim();
  });
}

/** @param {Uint8Array} bytes */
const hexDump = (bytes) => Array.from({ length: Math.ceil(bytes.length / 16) }, (_, row) => {
  const line = [...bytes.subarray(row * 16, row * 16 + 16)];
  return `${hex(row * 16).padStart(6, "0")}  ${line.map(hex).join(" ").padEnd(47)}  ${String.fromCharCode(...line).replace(/[^ -~]/g, ".")}`;
}).join("\n");

/** @param {string} title @param {Field} content */
function viewer(title, content) {
  if (!content) return card(`${title}: null`);
  const [bytes, text, output] = [bytesOf(content.data), textOf(content), h("pre", { tabIndex: 0 })];
  const json = indentJson(text);
  const formats = { JSON: () => json ?? "This is not valid JSON.", Text: () => text, Hex: () => hexDump(bytes) };
  const buttons = Object.entries(formats).map(([name, format]) => button(name, () => {
    output.textContent = format();
    for (const other of buttons) other.ariaPressed = String(other.textContent === name);
  }));
  buttons[json ? 0 : 1 + Number(isBinary(text))].click();
  const extent = bytes.length < content.size ? `first ${size(bytes.length)} of ${size(content.size)}` : size(content.size);
  return card(title, h("div", "toolbar", ...buttons, h("span", "muted", extent)), output);
}

/** @param {Item} item */
const inspect = (item) => dialog(`Partition ${item.partition}, offset ${item.offset}`, h("p", "muted", time(item.time)),
  viewer("Key", item.key), viewer("Value", item.value), ...item.headers.map((header) => viewer(`Header ${textOf(header.key)}`, header.value)));

/** A consumer without a group. */
class Reader {
  /** @type {Item[]} */
  items = [];
  /** The next offset of each partition. @type {number[]} */
  positions = [];
  /** The first offset that was read of each partition. @type {number[]} */
  firsts = [];
  /** @type {(partition: Partition) => number} */
  start = () => NaN;
  /** @type {(partition: Partition) => number} */
  end = () => NaN;
  scanned = 0;
  matched = 0;

  /** @param {string} topic @param {Partition[]} partitions @param {Record<string, string>} query */
  constructor(topic, partitions, query) {
    this.topic = topic;
    this.query = query;
    this.partitions = partitions;
    this.needle = (query.contains ?? "").toLowerCase();
    this.isolationLevel = Number(query.isolation === "read_committed");
    this.limit = Math.ceil((this.needle ? 5000 : 200) / partitions.length);
  }

  /** @param {string} from @param {string} at */
  async seek(from, at) {
    const target = /^\d+$/.test(at) ? Number(at) : Date.parse(/^\d{4}-\d\d-\d\d$/.test(at) ? `${at}T00:00` : at);
    if (from === "Offset" && !/^\d+$/.test(at)) throw new Error("Enter an offset of 0 or more.");
    if (from === "Time" && !(target >= 0)) throw new Error("Enter a time such as 2026-03-01 14:30, or milliseconds since 1970.");
    const [earliest, end] = await Promise.all([offsets(this.partitions, EARLIEST), offsets(this.partitions, LATEST, this.isolationLevel)]);
    const start = from === "Time" ? await offsets(this.partitions, target) : earliest;
    this.start = earliest;
    this.end = end;
    for (const p of this.partitions) {
      const wanted = { Newest: end(p) - this.limit, Offset: Math.min(target, end(p)) }[from] ?? 0;
      this.positions[p.partitionIndex] = start(p) < 0 ? end(p) : Math.max(start(p), wanted);
    }
    this.firsts = [...this.positions];
  }

  get withOlder() {
    return this.partitions.filter((p) => this.firsts[p.partitionIndex] > this.start(p));
  }

  /** Reads backwards until there are `wanted` more matches, the start is reached or time is up. @param {number} wanted */
  async readOlder(wanted) {
    const [goal, deadline] = [this.matched + wanted, Date.now() + SCAN_MS];
    while (this.withOlder.length && this.matched < goal && Date.now() < deadline) {
      const step = new Reader(this.topic, this.withOlder, this.query);
      step.end = (p) => this.firsts[p.partitionIndex];
      for (const p of step.partitions) step.positions[p.partitionIndex] = Math.max(this.start(p), step.end(p) - step.limit);
      const firsts = [...step.positions];
      await step.read(Infinity);
      if (step.pending.length) throw new Error("The older records did not arrive in time. Try again.");
      const found = step.items.filter((item) => item.offset < this.firsts[item.partition]);
      for (const p of step.partitions) {
        this.scanned += step.end(p) - firsts[p.partitionIndex];
        this.firsts[p.partitionIndex] = firsts[p.partitionIndex];
      }
      this.matched += found.length;
      let bytes = 0;
      this.items = [...found, ...this.items].slice(0, KEPT_RECORDS).filter((item) => (bytes += item.value?.data.length ?? 0) < KEPT_BYTES);
    }
  }

  /** Follows new records and leader changes. */
  async extend() {
    const { partitions } = check((await metadata([this.topic])).topics[0]);
    this.partitions = this.partitions.map((p) => partitions[p.partitionIndex] ?? p);
    this.end = await offsets(this.partitions, LATEST, this.isolationLevel);
    for (const p of this.partitions) if (Number.isNaN(this.positions[p.partitionIndex])) this.positions[p.partitionIndex] = this.end(p);
  }

  get pending() {
    return this.partitions.filter((p) => this.positions[p.partitionIndex] < this.end(p));
  }

  /** @param {Message} result Of one partition. */
  accept(result) {
    for (const record of check(result).records) {
      if (record.offset < this.positions[result.partition]) continue; // The tail and "Read more" may overlap.
      this.scanned++;
      if (this.needle && ![record, ...record.headers].some((pair) => `${textOf(pair.key)}\n${textOf(pair.value)}`.toLowerCase().includes(this.needle))) continue;
      this.matched++;
      this.items.push({ ...record, partition: result.partition });
    }
    this.positions[result.partition] = Math.max(this.positions[result.partition], result.next);
    if (result.fault) throw new Error(`Partition ${result.partition} cannot be read at offset ${result.next}: ${result.fault}.`);
  }

  /** Reads until there are `wanted` more matches, the end is reached or time is up. @param {number} wanted */
  async read(wanted) {
    const [goal, deadline] = [this.matched + wanted, Date.now() + SCAN_MS];
    while (this.pending.length && this.matched < goal && Date.now() < deadline) {
      await Promise.all(byLeader(this.pending).map(async ([broker, led]) => {
        const partitions = led.map((p) => ({ partition: p.partitionIndex, fetchOffset: this.positions[p.partitionIndex], partitionMaxBytes: 1 << 19 }));
        const request = { replicaId: -1, maxWaitMs: 200, minBytes: 1, maxBytes: 4 << 20, isolationLevel: this.isolationLevel, topics: [{ topic: this.topic, partitions }] };
        const limit = Math.max(this.limit, Math.ceil(Math.min(wanted, KEPT_RECORDS) / this.partitions.length));
        for (const result of check(await call("fetch", { broker, limit, request: JSON.stringify(request) })).partitions) this.accept(result);
      }));
      let bytes = 0;
      this.items = this.items.slice(-KEPT_RECORDS).reverse().filter((item) => (bytes += item.value?.data.length ?? 0) < KEPT_BYTES).reverse();
    }
  }
}

/** @param {Page} page @param {string} id @param {Partition[]} partitions */
export async function records(page, id, partitions) {
  const query = Object.fromEntries(page.query);
  const { from = "Newest", at = "", partition = "", contains = "" } = query;
  page.root.append(h("div", "card inline", form([
    choice("From", "from", ["Newest", "Oldest", "Offset", "Time"], from), field("Offset or time", "at", { value: at }),
    field("Partition", "partition", { value: partition, type: "number", min: "0", placeholder: "All" }), field("Contains", "contains", { value: contains }),
    choice("Isolation", "isolation", ["read_uncommitted", "read_committed"], query.isolation),
  ], "Show", (values) => {
    if (values.at && values.at !== at && !["Offset", "Time"].includes(values.from)) values.from = /^\d+$/.test(values.at.trim()) ? "Offset" : "Time";
    go(url("topic", { id, ...values }));
  })));
  const reader = new Reader(id, partitions.filter((p) => !partition || p.partitionIndex === Number(partition)), query);
  if (!reader.partitions.length) throw new Error(`The topic has no partition ${partition}.`);
  await reader.seek(from, at.trim());
  /** @type {Table<Item>} */
  const list = new Table([
    ["Time", (r) => r.time, (r) => time(r.time)], ["Partition", (r) => r.partition], ["Offset", (r) => r.offset, (r) => String(r.offset)],
    ["Key", (r) => beginning(r.key), (r) => preview(r.key)], ["Value", (r) => beginning(r.value), (r) => preview(r.value)],
    ["", () => 0, (r) => button("Open", () => inspect(r))],
  ], contains ? "None of the records read matches. Choose Oldest to search from the start." : "No records here. Produce one, or start the live tail.", from === "Newest" ? -1 : 1);
  const [progress, failure] = [h("span", "muted"), h("div")];
  const more = button("Read more", () => load(reader.read(100)));
  const older = button("Read older", () => {
    older.disabled = true;
    return load(reader.readOlder(100)).finally(() => { older.disabled = false; });
  });
  const tail = button("Live tail", () => {
    tail.ariaPressed = String(tail.ariaPressed !== "true");
    list.order = { column: 0, direction: -1 };
    list.render(0);
  });
  /** @param {Promise<void>} reading */
  async function load(reading) {
    await reading.then(() => failure.replaceChildren(), (error) => failure.replaceChildren(notice(error)));
    const unavailable = reader.partitions.filter((p) => Number.isNaN(reader.end(p) + reader.positions[p.partitionIndex])).length;
    if (unavailable) failure.append(notice(`Partitions that are not available: ${unavailable}.`, "warn"));
    list.show(reader.items);
    more.hidden = !reader.pending.length;
    older.hidden = !reader.withOlder.length;
    progress.textContent = `${count(reader.items.length)} shown of ${count(reader.scanned)} read`;
  }
  // Most partitions may be empty, so the newest records of each need not fill a page.
  await load(from === "Newest" ? reader.read(KEPT_RECORDS).then(() => reader.readOlder(contains ? 0 : 50 - reader.matched)) : reader.read(100));
  await poll(page.root.appendChild(card("", h("div", "toolbar", tail, more, older, progress), failure, list.element)), 1000, async () => {
    if (tail.ariaPressed !== "true") return;
    await reader.extend();
    if (reader.pending.length) await load(reader.read(KEPT_RECORDS));
  });
}

/** @param {string} name */
export function produceDialog(name) {
  dialog("Produce a record", form([
    field("Key", "key", { placeholder: "null" }), area("Value", "value"), field("Null value (tombstone)", "tombstone", { type: "checkbox" }),
    area("Headers, one NAME=VALUE per line", "headers"), field("Partition", "partition", { type: "number", min: "0", placeholder: "By key, as the Java producer" }),
  ], "Produce", async (values) => {
    if (values.tombstone && values.value) throw new Error("A tombstone has no value.");
    const batch = await call("batch", { key: values.key || null, value: values.tombstone ? null : values.value, headers: pairs(values.headers) });
    const { partitions } = check((await metadata([name])).topics[0]);
    const index = Number(values.partition || (values.key ? batch.hash : Date.now()) % partitions.length);
    if (!(partitions[index]?.leaderId >= 0)) throw new Error(`Partition ${index} does not exist or has no leader.`);
    const request = { transactionalId: null, acks: -1, timeoutMs: TIMEOUT_MS, topicData: [{ name, partitionData: [{ index, records: batch.records }] }] };
    const result = check((await kafka("Produce", request, partitions[index].leaderId)).responses[0].partitionResponses[0]);
    go(url("topic", { id: name, from: "Offset", at: result.baseOffset, partition: String(index) }));
  }));
}
