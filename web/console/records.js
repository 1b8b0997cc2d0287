// The record browser.
import { EARLIEST, LATEST, byLeader, bytesOf, check, fetchRecords, groupBy, metadata, offsets } from "./api.js";
import { beginning, filtersOf, isUndecoded, preview, textOf, viewer, weightOf } from "./fields.js";
import { download, resendAllDialog, resendDialog, whole } from "./produce.js";
import { Table, button, card, choice, count, dialog, field, form, go, h, notice, parseInteger, parseTime, poll, save, taskButton, time, unless, url } from "./ui.js";
/** @import {Message, Partition} from "./api.js" */
/** @import {Item} from "./fields.js" */
/** @import {Page} from "./ui.js" */

const KEPT_RECORDS = 5000;
const KEPT_BYTES = 64e6;
const SCAN_MS = 3000;
const FIRST_PAGE = 50;

/** @param {string} topic @param {Item} item @param {string} refused Why the user may not resend it. */
function inspect(topic, item, refused) {
  const status = h("div");
  const warning = item.transaction ? `The transaction of this record is ${item.transaction}.` : "";
  const saveValue = async () => save(`${topic}-${item.partition}-${item.offset}.bin`, [bytesOf((await whole(topic, item)).value?.data ?? "")]);
  dialog(`Partition ${item.partition}, offset ${item.offset}`, h("p", "toolbar", h("span", "muted", time(item.time)),
    taskButton("Download record", status, () => download(topic, [item])), item.value ? taskButton("Download value", status, saveValue) : "",
    unless(refused, button("Resend", () => resendDialog(topic, [item], warning && `${warning} All consumers will see the copy.`)))),
  warning && notice(warning, "warn"), status,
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
  /** The end offset when the page was opened. @type {(partition: Partition) => number} */
  seekEnd = () => NaN;
  /** The last stable offset. @type {(partition: Partition) => number} */
  stable = () => NaN;
  /** The least timestamp that was read of each partition. @type {number[]} */
  oldest = [];
  /** Partitions with records behind an open transaction. */
  blocked = 0;
  /** Offsets at which reading stops, if not at the end. @type {number[] | null} */
  bounded = null;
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
    this.committed = query.isolation !== "read_uncommitted";
    this.newest = (query.from ?? "Newest") === "Newest";
    this.limit = Math.ceil((this.filters.length ? 5000 : 200) / partitions.length);
  }

  async loadEnds() {
    const end = await offsets(this.partitions, LATEST);
    this.stable = await offsets(this.partitions, LATEST, 1); // Later, so that it is lower only while a transaction is open.
    this.end = this.committed ? this.stable : end;
    this.blocked = this.partitions.filter((p) => this.end(p) < end(p)).length;
  }

  /** @param {string} from @param {string} at */
  async seek(from, at) {
    const target = from === "Time" ? parseTime(at) : parseInteger(from === "Offset" ? at : "0", "an offset of 0 or more");
    const [earliest] = await Promise.all([offsets(this.partitions, EARLIEST), this.loadEnds()]);
    const { end } = this;
    const start = from === "Time" ? await offsets(this.partitions, target) : earliest;
    this.start = earliest;
    this.seekEnd = end;
    for (const p of this.partitions) {
      const wanted = { Newest: end(p) - this.limit, Offset: Math.min(target, end(p)) }[from] ?? 0;
      this.positions[p.partitionIndex] = start(p) < 0 ? end(p) : Math.max(start(p), wanted);
    }
    this.firsts = [...this.positions];
  }

  get withOlder() {
    return this.partitions.filter((p) => this.firsts[p.partitionIndex] > this.start(p));
  }

  /** The records of a partition that were not read yet are taken to be no newer than this. @param {Partition} p */
  frontier(p) {
    return this.oldest[p.partitionIndex] ?? Infinity;
  }

  /** From this time on, the records of all partitions have been read. */
  get horizon() {
    return this.withOlder.reduce((time, p) => Math.max(time, this.frontier(p)), -Infinity);
  }

  /** From Newest, the records that may have unread ones between them are held back. */
  get shown() {
    const { horizon } = this;
    if (!this.newest || this.filters.length || horizon === Infinity) return this.items;
    return this.items.filter((item) => item.time >= horizon || item.offset >= this.seekEnd(/** @type {Partition} */ ({ topic: this.topic, partitionIndex: item.partition })));
  }

  /** The partitions that may have unread records among the `goal` newest. @param {number} goal */
  lagging(goal) {
    const cutoff = this.items.map((item) => item.time).sort((a, b) => b - a)[goal - 1] ?? -Infinity;
    return this.withOlder.filter((p) => this.frontier(p) > cutoff);
  }

  /** Reads backwards until `goal` records can be shown, the start is reached or time is up. @param {number} goal */
  async readOlder(goal) {
    const [deadline, enough] = [Date.now() + SCAN_MS, this.matched + goal - this.items.length];
    const next = () => (this.newest && !this.filters.length && goal < KEPT_RECORDS ? this.lagging(goal) : this.matched < enough ? this.withOlder : []);
    for (let partitions = next(), factor = 1; partitions.length && Date.now() < deadline; partitions = next()) {
      const step = new Reader(this.topic, partitions, this.query);
      Object.assign(step, { oldest: [...this.oldest], stable: this.stable, bounded: this.firsts,
        limit: Math.min(step.limit * factor, Math.ceil(KEPT_RECORDS / partitions.length)) });
      step.end = (p) => this.firsts[p.partitionIndex];
      for (const p of step.partitions) step.positions[p.partitionIndex] = Math.max(this.start(p), step.end(p) - step.limit);
      const firsts = [...step.positions];
      await step.read(Infinity);
      if (step.pending.length) throw new Error("The older records did not arrive in time. Try again.");
      const found = step.items;
      for (const p of step.partitions) {
        this.scanned += step.end(p) - firsts[p.partitionIndex];
        this.firsts[p.partitionIndex] = firsts[p.partitionIndex];
      }
      this.oldest = step.oldest;
      if (!found.length) factor *= 4; // Aborted or compacted records leave long gaps.
      this.matched += found.length;
      this.undecoded += step.undecoded;
      this.items = [...found, ...this.items];
      if (this.trim(goal > FIRST_PAGE ? "oldest" : "newest")) break;
    }
  }

  /** Bounds the memory. True: records were dropped. @param {"oldest" | "newest"} kept */
  trim(kept) {
    const ordered = this.newest ? this.items.toSorted((a, b) => a.time - b.time) : [...this.items];
    const before = ordered.length;
    let bytes = 0;
    if (kept === "newest") ordered.reverse();
    this.items = ordered.slice(0, KEPT_RECORDS).filter((item) => (bytes += weightOf(item)) < KEPT_BYTES);
    if (kept === "newest") this.items.reverse();
    return this.items.length < before;
  }

  /** Follows new records and leader changes. */
  async extend() {
    const { partitions } = check((await metadata([this.topic])).topics[0]);
    this.partitions = this.partitions.map((p) => partitions[p.partitionIndex] ?? p);
    await this.loadEnds();
    for (const p of this.partitions) if (Number.isNaN(this.positions[p.partitionIndex])) this.positions[p.partitionIndex] = this.end(p);
  }

  get pending() {
    return this.partitions.filter((p) => this.positions[p.partitionIndex] < this.end(p));
  }

  /** @param {Message} result Of one partition. */
  accept(result) {
    for (const record of check(result).records) {
      if (record.offset < this.positions[result.partition]) continue; // The tail and "Read more" may overlap.
      if (this.bounded && record.offset >= this.bounded[result.partition]) break;
      this.scanned++;
      this.oldest[result.partition] = Math.min(this.oldest[result.partition] ?? Infinity, record.time);
      if (!this.filters.every((passes) => passes(record))) {
        if (isUndecoded(record.key) || isUndecoded(record.value)) this.undecoded++;
        continue;
      }
      this.matched++;
      this.items.push({ ...record, partition: result.partition });
    }
    this.positions[result.partition] = Math.max(this.positions[result.partition], result.next);
    if (result.fault) {
      throw new Error(`Partition ${result.partition} of ${this.topic} cannot be read at offset ${result.next}: ${result.fault}. Run "dohle repair".`);
    }
  }

  /** Reads until there are `wanted` more matches, the end is reached or time is up. @param {number} wanted */
  async read(wanted) {
    const [goal, deadline] = [this.matched + wanted, Date.now() + SCAN_MS];
    while (this.pending.length && this.matched < goal && Date.now() < deadline) {
      // Only read_committed tells which records were aborted, and it stops at the last stable offset.
      const levels = groupBy(this.pending, (p) => Number(this.committed || this.positions[p.partitionIndex] < this.stable(p)));
      await Promise.all(levels.flatMap(([isolationLevel, pending]) => byLeader(pending).map(async ([broker, led]) => {
        const partitions = led.map((p) => ({ partition: p.partitionIndex, fetchOffset: this.positions[p.partitionIndex] }));
        const limit = Math.max(this.limit, Math.ceil(Math.min(wanted, KEPT_RECORDS) / this.partitions.length));
        for (const result of await fetchRecords(broker, this.topic, partitions, { limit, isolationLevel, aborted: !this.committed })) this.accept(result);
      })));
      this.trim("newest");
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
    choice("Isolation", "isolation", ["read_committed", "read_uncommitted"], query.isolation), h("hr"),
    filter("Contains", "contains", "Any text"), filter("Key", "key", "The whole key"), filter("Header", "header", "name=value"),
    filter("JSON field", "field", "customer.id=42"),
  ], "Show", (values) => {
    if (values.at && values.at !== at && !["Offset", "Time"].includes(values.from)) values.from = /^\d+$/.test(values.at.trim()) ? "Offset" : "Time";
    go(url("topic", { id, ...Object.fromEntries(Object.entries(values).filter(([, value]) => value)) }));
  }));
}

/** @param {Page} page @param {string} id @param {Partition[]} partitions @param {string} refused Why the user may not resend records. */
export async function records(page, id, partitions, refused) {
  const query = Object.fromEntries(page.query);
  const { from = "Newest", at = "", partition = "" } = query;
  page.root.append(searchForm(id, query));
  const reader = new Reader(id, partitions.filter((p) => !partition || p.partitionIndex === Number(partition)), query);
  if (!reader.partitions.length) throw new Error(`The topic has no partition ${partition}.`);
  await reader.seek(from, at.trim());
  const filtered = reader.filters.length > 0;
  /** @type {Table<Item>} */
  const list = new Table([
    ["Time", (r) => r.time, (r) => time(r.time)], ["Partition", (r) => r.partition],
    ["Offset", (r) => r.offset, (r) => (r.transaction ? h("span", "", String(r.offset), h("small", "muted note", r.transaction)) : String(r.offset))],
    ["Key", (r) => beginning(r.key), (r) => preview(r.key)], ["Value", (r) => beginning(r.value), (r) => preview(r.value)],
    ["", () => 0, (r) => button("Open", () => inspect(id, r, refused))],
  ], filtered ? "None of the records read matches. Choose Oldest to search from the start." : "No records here. Produce one, or start the live tail.", from === "Newest" ? -1 : 1);
  const [progress, failure] = [h("span", "muted"), h("div")];
  const more = button("Read more", () => load(reader.read(100)));
  const older = button("Read older", () => {
    older.disabled = true;
    return load(reader.readOlder(reader.shown.length + 100)).finally(() => { older.disabled = false; });
  });
  const exports = h("span", "toolbar end", taskButton("Download", failure, () => download(id, reader.shown)),
    unless(refused, button("Resend all", () => resendAllDialog(id, reader.shown))));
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
    if (reader.blocked) failure.append(notice(`Partitions that stop at an open transaction: ${reader.blocked}. read_uncommitted reads past it.`, "warn"));
    if (reader.newest && !filtered && !failed && (reader.horizon === Infinity || (reader.pending.length && tail.ariaPressed !== "true"))) {
      failure.append(notice("Not all partitions were read in time, so newer records may be missing.", "warn"));
    }
    const { shown } = reader;
    list.show(shown);
    list.element.hidden = failed && !shown.length;
    exports.hidden = !shown.length;
    more.hidden = !reader.pending.length;
    older.hidden = !reader.withOlder.length;
    progress.textContent = `${count(shown.length)} shown of ${count(reader.scanned)} read`;
  }
  // One partition may have all the newest records, and the last offsets of each may have none.
  await load(reader.newest ? reader.read(Infinity).then(() => reader.readOlder(filtered ? 0 : FIRST_PAGE)) : reader.read(100));
  await poll(page.root.appendChild(card("", h("div", "toolbar", tail, more, older, progress, exports), failure, list.element)), 1000, async () => {
    if (tail.ariaPressed !== "true") return;
    await reader.extend();
    if (reader.pending.length) await load(reader.read(KEPT_RECORDS));
  });
}
