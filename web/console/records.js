// The record browser.
import { EARLIEST, LATEST, byLeader, bytesOf, check, fetchRecords, metadata, offsets } from "./api.js";
import { beginning, filtersOf, isUndecoded, preview, textOf, viewer, weightOf } from "./fields.js";
import { download, resendDialog, whole } from "./produce.js";
import { Table, button, card, choice, count, dialog, field, form, go, h, notice, parseInteger, parseTime, poll, save, taskButton, time, url } from "./ui.js";
/** @import {Message, Partition} from "./api.js" */
/** @import {Item} from "./fields.js" */
/** @import {Page} from "./ui.js" */

const KEPT_RECORDS = 5000;
const KEPT_BYTES = 64e6;
const SCAN_MS = 3000;

/** @param {string} topic @param {Item} item */
function inspect(topic, item) {
  const status = h("div");
  const saveValue = async () => save(`${topic}-${item.partition}-${item.offset}.bin`, [bytesOf((await whole(topic, item)).value?.data ?? "")]);
  dialog(`Partition ${item.partition}, offset ${item.offset}`, h("p", "toolbar", h("span", "muted", time(item.time)),
    taskButton("Download record", status, () => download(topic, [item])), item.value ? taskButton("Download value", status, saveValue) : "",
    button("Resend", () => resendDialog(topic, [item]))), status,
  viewer("Key", item.key), viewer("Value", item.value), ...item.headers.map((header) => viewer(`Header ${textOf(header.key)}`, header.value)));
}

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
  /** Records that failed a filter, but might pass it once decoded. */
  undecoded = 0;

  /** @param {string} topic @param {Partition[]} partitions @param {Record<string, string>} query */
  constructor(topic, partitions, query) {
    this.topic = topic;
    this.query = query;
    this.partitions = partitions;
    this.filters = filtersOf(query);
    this.isolationLevel = Number(query.isolation === "read_committed");
    this.limit = Math.ceil((this.filters.length ? 5000 : 200) / partitions.length);
  }

  /** @param {string} from @param {string} at */
  async seek(from, at) {
    const target = from === "Time" ? parseTime(at) : parseInteger(from === "Offset" ? at : "0", "an offset of 0 or more");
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
      this.undecoded += step.undecoded;
      let bytes = 0;
      this.items = [...found, ...this.items].slice(0, KEPT_RECORDS).filter((item) => (bytes += weightOf(item)) < KEPT_BYTES);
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
      if (!this.filters.every((passes) => passes(record))) {
        if (isUndecoded(record.key) || isUndecoded(record.value)) this.undecoded++;
        continue;
      }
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
        const partitions = led.map((p) => ({ partition: p.partitionIndex, fetchOffset: this.positions[p.partitionIndex] }));
        const limit = Math.max(this.limit, Math.ceil(Math.min(wanted, KEPT_RECORDS) / this.partitions.length));
        for (const result of await fetchRecords(broker, this.topic, partitions, { limit, isolationLevel: this.isolationLevel })) this.accept(result);
      }));
      let bytes = 0;
      this.items = this.items.slice(-KEPT_RECORDS).reverse().filter((item) => (bytes += weightOf(item)) < KEPT_BYTES).reverse();
    }
  }
}

/** @param {string} id @param {Record<string, string>} query */
function searchForm(id, query) {
  const { from = "Newest", at = "" } = query;
  /** @param {string} label @param {string} name @param {string} placeholder */
  const filter = (label, name, placeholder) => field(label, name, { value: query[name] ?? "", placeholder, autocapitalize: "none" });
  return h("div", "card inline", form([
    choice("From", "from", ["Newest", "Oldest", "Offset", "Time"], from), field("Offset or time", "at", { value: at }),
    field("Partition", "partition", { value: query.partition ?? "", type: "number", min: "0", placeholder: "All" }),
    choice("Isolation", "isolation", ["read_uncommitted", "read_committed"], query.isolation), h("hr"),
    filter("Contains", "contains", "Any text"), filter("Key", "key", "The whole key"), filter("Header", "header", "name=value"),
    filter("JSON field", "field", "customer.id=42"),
  ], "Show", (values) => {
    if (values.at && values.at !== at && !["Offset", "Time"].includes(values.from)) values.from = /^\d+$/.test(values.at.trim()) ? "Offset" : "Time";
    go(url("topic", { id, ...Object.fromEntries(Object.entries(values).filter(([, value]) => value)) }));
  }));
}

/** @param {Page} page @param {string} id @param {Partition[]} partitions */
export async function records(page, id, partitions) {
  const query = Object.fromEntries(page.query);
  const { from = "Newest", at = "", partition = "" } = query;
  page.root.append(searchForm(id, query));
  const reader = new Reader(id, partitions.filter((p) => !partition || p.partitionIndex === Number(partition)), query);
  if (!reader.partitions.length) throw new Error(`The topic has no partition ${partition}.`);
  await reader.seek(from, at.trim());
  const filtered = reader.filters.length > 0;
  /** @type {Table<Item>} */
  const list = new Table([
    ["Time", (r) => r.time, (r) => time(r.time)], ["Partition", (r) => r.partition], ["Offset", (r) => r.offset, (r) => String(r.offset)],
    ["Key", (r) => beginning(r.key), (r) => preview(r.key)], ["Value", (r) => beginning(r.value), (r) => preview(r.value)],
    ["", () => 0, (r) => button("Open", () => inspect(id, r))],
  ], filtered ? "None of the records read matches. Choose Oldest to search from the start." : "No records here. Produce one, or start the live tail.", from === "Newest" ? -1 : 1);
  const [progress, failure] = [h("span", "muted"), h("div")];
  const more = button("Read more", () => load(reader.read(100)));
  const older = button("Read older", () => {
    older.disabled = true;
    return load(reader.readOlder(100)).finally(() => { older.disabled = false; });
  });
  const exports = h("span", "toolbar end", taskButton("Download", failure, () => download(id, reader.items)),
    button("Resend all", () => resendDialog(id, reader.items)));
  const tail = button("Live tail", () => {
    tail.ariaPressed = String(tail.ariaPressed !== "true");
    list.order = { column: 0, direction: -1 };
    list.render(0);
  });
  /** @param {Promise<void>} reading */
  async function load(reading) {
    await reading.then(() => failure.replaceChildren(), (error) => failure.replaceChildren(notice(error)));
    const failed = failure.hasChildNodes();
    const unavailable = reader.partitions.filter((p) => Number.isNaN(reader.end(p) + reader.positions[p.partitionIndex])).length;
    if (unavailable) failure.append(notice(`Partitions that are not available: ${unavailable}.`, "warn"));
    if (reader.undecoded) failure.append(notice(`Records that were filtered out without being decoded: ${count(reader.undecoded)}.`, "warn"));
    list.show(reader.items);
    list.element.hidden = failed && !reader.items.length;
    exports.hidden = !reader.items.length;
    more.hidden = !reader.pending.length;
    older.hidden = !reader.withOlder.length;
    progress.textContent = `${count(reader.items.length)} shown of ${count(reader.scanned)} read`;
  }
  // Most partitions may be empty, so the newest records of each need not fill a page.
  await load(from === "Newest" ? reader.read(KEPT_RECORDS).then(() => reader.readOlder(filtered ? 0 : 50 - reader.matched)) : reader.read(100));
  await poll(page.root.appendChild(card("", h("div", "toolbar", tail, more, older, progress, exports), failure, list.element)), 1000, async () => {
    if (tail.ariaPressed !== "true") return;
    await reader.extend();
    if (reader.pending.length) await load(reader.read(KEPT_RECORDS));
  });
}
