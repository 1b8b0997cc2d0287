// A search of a topic. The node reads and filters, a slice with each call; the cursor says where the next call goes on.
import { sleep, sum, task } from "./api.js";
import { weightOf } from "./fields.js";
import { count } from "./ui.js";
/** @import {Message} from "./api.js" */
/** @import {Item} from "./fields.js" */
/** @typedef {"earlier" | "later"} Direction From where the search began. */
/** @typedef {Item & {direction: Direction}} Found */

const SLICE_RECORDS = 1000;
const EXPORT_SLICE_RECORDS = 10000;
const KEPT_RECORDS = 50000;
const KEPT_BYTES = 128e6;
const TAIL_RECORDS = 5000;
const DISORDER_MS = 1000; // The clocks of several producers always differ a little.

/** One slice. Null: the caller lost interest while the node was busy with other searches. @param {Message} request @param {() => boolean} wanted */
async function slice(request, wanted = () => true) {
  while (wanted()) {
    const { result: response } = await task("search", request);
    if (response.pauseMs) await sleep(response.pauseMs);
    if (!response.cursor) continue;
    for (const { key, value } of response.records) {
      for (const field of [key, value]) if (field) field.schema = response.schemas?.[field.schemaKey ?? field.schemaId ?? field.schemaGuid];
    }
    return response;
  }
  return null;
}

/** Why partitions could not be searched. @param {Message} cursor @returns {string[]} */
const problemsOf = (cursor) => cursor.partitions.filter((/** @type {Message} */ p) => p.problem)
  .map((/** @type {Message} */ p) => `Partition ${p.partition}: ${p.problem}`);

/** The cursor, with another chance for the partitions that have failed. @param {Message} cursor @param {(partition: Message) => Message} change */
const retried = (cursor, change = () => ({})) =>
  ({ ...cursor, partitions: cursor.partitions.map((/** @type {Message} */ p) => ({ ...p, failures: 0, ...change(p) })) });

/** Reads a range from its first record to its last. After an error, next() tries the same slice again. */
export class Export {
  done = false;
  deleted = 0;
  undecoded = 0;

  /** @param {Message} request @param {Message} [cursor] */
  constructor(request, cursor) {
    this.request = request;
    this.cursor = cursor;
  }

  /** What the result lacks. */
  get omissions() {
    return [this.deleted && `Offsets that were deleted before they were read: ${count(this.deleted)}.`,
      this.undecoded && `Records that were left out without being decoded: ${count(this.undecoded)}.`].filter(Boolean).join(" ");
  }

  /** Null: no longer wanted. @param {Message} options @param {() => boolean} [wanted] */
  async next(options, wanted) {
    const response = await slice({ limit: EXPORT_SLICE_RECORDS, ...this.request, ...options, cursor: this.cursor }, wanted);
    if (!response) return null;
    if (response.recreated) throw new Error("The topic has been deleted and created again.");
    const [problem] = problemsOf(response.cursor);
    const stuck = problem && !response.more;
    if (stuck && !response.matches) {
      this.cursor = retried(response.cursor);
      throw new Error(`Not all records can be read. ${problem}`);
    }
    this.cursor = response.cursor;
    this.deleted += response.deleted;
    this.undecoded += response.undecoded;
    this.done = !response.more && !stuck;
    return response;
  }
}

/** The record with all its bytes. @param {string} topic @param {number} partition @param {number} offset @returns {Promise<Item>} */
export async function wholeRecord(topic, partition, offset) {
  const reading = new Export({ topic, partition, from: "Offset", at: offset, isolation: "read_uncommitted", limit: 1 });
  let record;
  while (!record && !reading.done) record = (await reading.next({ whole: true }))?.records[0];
  if (record?.offset !== offset) throw new Error(`Offset ${offset} of partition ${partition} no longer exists.`);
  return record;
}

export class Search {
  /** By partition and offset. @type {Found[]} */
  items = [];
  /** The latest response. @type {Message} */
  state = { earlier: { left: 0 }, later: { left: 0 } };
  /** Sums over all responses. */
  totals = { bytes: 0, undecoded: 0, deleted: 0 };
  recreated = false;
  undecodedReason = "";
  /** The live tail has dropped records up to this time. */
  droppedMs = -Infinity;
  /** The list and the live tail share the cursor, so their slices take turns. @type {Promise<unknown>} */
  #previous = Promise.resolve();

  /** @param {Message} request */
  constructor(request) {
    this.request = request;
    /** @type {Direction} */
    this.direction = request.from === "Newest" ? "earlier" : "later";
  }

  /** @returns {Message[]} */
  get partitions() {
    return this.state.cursor?.partitions ?? [];
  }

  get problems() {
    return this.state.cursor ? problemsOf(this.state.cursor) : [];
  }

  /** In offsets. */
  get searched() {
    return sum(this.partitions.map((p) => p.high - p.low));
  }

  get isFull() {
    return this.items.length >= KEPT_RECORDS || sum(this.items.map(weightOf)) >= KEPT_BYTES;
  }

  /** Whether the list holds every match of the range. */
  get isWhole() {
    return !this.state[this.direction].left && !this.state.later.left && !this.problems.length && this.droppedMs === -Infinity;
  }

  /** The partitions in which the list's timestamps go back, so that a time cannot say how far they were read. */
  get disordered() {
    const newest = new Map();
    return [...new Set(this.items.filter(({ partition, time }) => {
      newest.set(partition, Math.max(newest.get(partition) ?? time, time));
      return time < newest.get(partition) - DISORDER_MS;
    }).map((item) => item.partition))];
  }

  /** Whether records that were not read yet may belong between this one and the rest of the list. @param {Found} item */
  isAhead({ direction, time }) {
    const { left, pointMs } = this.state[direction];
    return left > 0 && !(direction === "later" ? time <= pointMs : time >= pointMs);
  }

  /** @param {Direction} direction */
  settled(direction) {
    return this.items.filter((item) => item.direction === direction && !this.isAhead(item)).length;
  }

  /** @param {Message} response @param {Direction} direction */
  #accept(response, direction) {
    if (response.recreated) Object.assign(this, { items: [], recreated: true, droppedMs: -Infinity });
    this.state = { ...response, records: [] };
    this.items = [...this.items, ...response.records.map((/** @type {Item} */ item) => ({ ...item, direction }))]
      .sort((a, b) => a.partition - b.partition || a.offset - b.offset);
    this.totals.bytes += response.bytes;
    this.totals.undecoded += response.undecoded;
    this.totals.deleted += response.deleted;
    this.undecodedReason ||= response.undecodedReason;
  }

  /** Reads one slice. False: there is no more to read. @param {Direction} direction @param {Message} options @param {() => boolean} wanted */
  #step(direction, options, wanted) {
    const step = this.#previous.then(async () => {
      const { cursor } = this.state;
      const response = await slice({ ...this.request, ...options, direction, cursor: cursor && options.retry ? retried(cursor) : cursor }, wanted);
      if (!response || !wanted()) return false;
      this.#accept(response, direction);
      return response.more;
    });
    this.#previous = step.catch(() => {});
    return step;
  }

  /** Reads until the list is complete for `goal` records in that direction. @param {Direction} direction @param {number} goal @param {() => boolean} wanted @param {() => void} changed */
  async read(direction, goal, wanted, changed) {
    for (let more = true, retry = true; more && !this.isFull && this.settled(direction) < goal; retry = false) {
      const times = this.items.filter((item) => item.direction === direction).map((item) => item.time);
      const cutoffMs = times.sort((a, b) => (direction === "later" ? a - b : b - a))[goal - 1];
      more = await this.#step(direction, { limit: Math.min(goal - this.settled(direction), SLICE_RECORDS), cutoffMs, retry }, wanted);
      changed();
    }
  }

  /** Reads up to the topic's current end, and makes room by dropping the oldest records. @param {() => boolean} wanted @param {() => void} changed */
  async follow(wanted, changed) {
    for (let more = true, retry = true; more; retry = false) {
      const room = Math.max(this.items.length, TAIL_RECORDS);
      more = await this.#step("later", { limit: SLICE_RECORDS, follow: true, retry }, wanted);
      let bytes = 0;
      const dropped = new Set(this.items.toSorted((a, b) => a.time - b.time).reverse()
        .filter((item, index) => (bytes += weightOf(item)) > KEPT_BYTES || index >= room));
      for (const item of dropped) this.droppedMs = Math.max(this.droppedMs, item.time);
      this.items = this.items.filter((item) => !dropped.has(item));
      changed();
    }
  }

  /** Every match of the range, whether or not the list has it. */
  whole() {
    const newest = this.direction === "earlier";
    const cursor = retried(this.state.cursor, (p) => (newest ? { low: p.start, high: p.start, highMs: undefined } : { high: p.low, highMs: undefined }));
    return new Export(newest ? { ...this.request, from: "Oldest" } : this.request, cursor);
  }
}
