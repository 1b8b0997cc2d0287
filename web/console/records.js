// The record browser.
import { bytesOf, sum } from "./api.js";
import { beginning, preview, textOf, viewer } from "./fields.js";
import { downloadAll, downloadRecord, recordUrl, resendAllDialog, resendRecordDialog } from "./produce.js";
import { Search, wholeRecord } from "./search.js";
import { Table, button, card, choice, count, dialog, field, form, go, h, notice, parseInteger, poll, readTime, save, size, taskButton, time, unless, url } from "./ui.js";
/** @import {Message} from "./api.js" */
/** @import {Item} from "./fields.js" */
/** @import {Direction, Found} from "./search.js" */
/** @import {Page} from "./ui.js" */
/** @typedef {Record<string, string>} Query */

const FIRST_RECORDS = 200;
const FIRST_MATCHES = 5000;
const SHOWN_PROBLEMS = 5;
const FILTERS = ["contains", "key", "header", "field"];

/** @param {string} topic @param {Item} item @param {string} refused Why the user may not resend it. */
function inspect(topic, item, refused) {
  const { partition, offset } = item;
  const status = h("div");
  const warning = item.transaction ? `The transaction of this record is ${item.transaction}.` : "";
  const saveValue = async () => save(`${topic}-${partition}-${offset}.bin`, [bytesOf((await wholeRecord(topic, partition, offset)).value?.data ?? "")]);
  dialog(`Partition ${partition}, offset ${offset}`, h("p", "toolbar", h("span", "muted", time(item.time)),
    h("a", { href: recordUrl(topic, item, true) }, "Link"),
    taskButton("Download record", status, () => downloadRecord(topic, item)), item.value ? taskButton("Download value", status, saveValue) : "",
    unless(refused, button("Resend", () => resendRecordDialog(topic, item, warning && `${warning} All consumers will see the copy.`)))),
  warning && notice(warning, "warn"), status,
  viewer("Key", item.key), viewer("Value", item.value), ...item.headers.map((header) => viewer(`Header ${textOf(header.key)}`, header.value)));
}

// ---- the form and its link ----

/** A time in a link, which means the same in every time zone. @param {number} ms */
const linkTime = (ms) => (new Date(ms).getUTCFullYear() < 10000 ? new Date(ms).toJSON().replace(".000", "") : String(ms));
/** The reverse. @param {string} text */
const linkMs = (text) => Number(text) || Date.parse(text);

/** A time as the form takes it, in this browser's zone. @param {number} ms */
function localTime(ms) {
  const date = new Date(ms);
  if (!(ms >= 0 && date.getFullYear() < 10000)) return String(ms);
  return `${date.toLocaleString("sv")}${ms % 1000 ? `.${String(ms % 1000).padStart(3, "0")}` : ""}`;
}

/** The node reads any time but that of a link. @param {string} text */
const toLinkTime = async (text) => (linkMs(text) >= 0 && linkTime(linkMs(text)) === text ? text : linkTime(await readTime(text, true)));

/** @param {Query} query @returns {Query} */
const withoutEmpty = (query) => Object.fromEntries(Object.entries(query).filter(([, value]) => value));

/** The query without empty values, and with its times fixed and in UTC. @param {Query} query */
async function canonical(query) {
  const { from, at = "", until } = query;
  const offset = from === "Offset" ? at.trim() : "";
  return withoutEmpty({ ...query, at: from === "Time" ? await toLinkTime(at) : offset, until: until && await toLinkTime(until) });
}

/** What a new "Offset or time" is, unless the user has just said so. No partition has as many offsets as a time has milliseconds. @param {string} text */
const kindOf = (text) => (/^[\d,]+$/.test(text.trim()) && text.replace(/\D/g, "").length < 12 ? "Offset" : "Time");

/** @param {string} id @param {Query} query @param {(time: string) => string} shownTime */
function searchForm(id, query, shownTime) {
  const { from = "Newest", at = "", until = "" } = query;
  /** @type {Query} */
  const shown = { at: from === "Time" ? shownTime(at) : at, until: until && shownTime(until) };
  const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;
  /** @param {string} label @param {string} name @param {string} placeholder */
  const filter = (label, name, placeholder) => field(label, name, { value: query[name] ?? "", placeholder, autocapitalize: "none" });
  /** @param {string} label @param {string} name */
  const option = (label, name) => field(label, name, { type: "checkbox", checked: Boolean(query[name]) });
  return h("div", "card inline", form([
    choice("From", "from", ["Newest", "Oldest", "Offset", "Time"], from), field("Offset or time", "at", { value: shown.at, placeholder: zone, title: zone }),
    field("Until", "until", { value: shown.until, placeholder: "The end", title: zone }),
    field("Partition", "partition", { value: query.partition ?? "", type: "number", min: "0", placeholder: "All" }),
    choice("Isolation", "isolation", ["read_committed", "read_uncommitted"], query.isolation), h("hr"),
    filter("Contains", "contains", "Any text"), filter("Key", "key", "The whole key"), filter("Header", "header", "name=value"),
    filter("JSON field", "field", "customer.id=42"), h("div", "", option("Contains is a regex", "regex"), option("Key is hex", "hex")),
  ], "Show", async (values) => {
    const chosen = values.from !== from && ["Offset", "Time"].includes(values.from);
    if (values.at && values.at !== shown.at && !chosen) values.from = kindOf(values.at);
    // Where clocks are set back, a local time is ambiguous.
    for (const name of ["at", "until"]) if (values[name] === shown[name]) values[name] = query[name] ?? "";
    go(url("topic", await canonical({ id, ...values })));
  }));
}

/** The bytes in the form that the node takes. @param {string} text */
function hexField(text) {
  const digits = text.replace(/^\s*0x|\s/gi, "");
  if (!/^([\da-f]{2})+$/i.test(digits)) throw new Error("Enter the key as pairs of hex digits, such as 00 00 00 2a.");
  return { size: digits.length / 2, data: btoa(digits.replace(/../g, (pair) => String.fromCharCode(parseInt(pair, 16)))) };
}

/** The input of the `search` call. @param {string} topic @param {Query} query From canonical(). @returns {Message} */
function requestOf(topic, query) {
  const { from = "Newest", at = "", until, partition, record, isolation, late, contains, regex, key, hex, header, field } = query;
  if (record) {
    const [index, offset = ""] = record.split("-");
    return { topic, from: "Offset", partition: parseInteger(index, "a partition"), at: parseInteger(offset, "an offset"), isolation };
  }
  const request = { topic, from, isolation, late: Boolean(late), contains, regex: Boolean(regex), header, field, key: key && hex ? hexField(key) : key,
    at: from === "Time" ? linkMs(at) : parseInteger(from === "Offset" ? at : "0", "an offset of 0 or more"),
    untilMs: until ? linkMs(until) : undefined, partition: partition ? parseInteger(partition, "a partition") : undefined };
  if (from === "Time" && Number(request.untilMs) <= Number(request.at)) throw new Error("Until must be later than the time to read from.");
  return request;
}

// ---- what the list lacks ----

/** Why the list does not begin with the offset that was asked for. @param {Search} search @param {boolean} filtered */
function missingOffset({ request, partitions, items, recreated }, filtered) {
  const { from, at } = request;
  if (from !== "Offset" || recreated || !partitions.length || partitions.some((p) => p.problem)) return "";
  const gone = partitions.filter((p) => p.start > at);
  if (gone.length) return `Offset ${at} has been deleted from ${gone.length > 1 ? `${gone.length} partitions` : `partition ${gone[0].partition}, which now begins at ${gone[0].start}`}.`;
  if (partitions.every((p) => p.end <= at) && !items.length) return `There is no offset ${at} yet.${kindOf(String(at)) === "Time" ? " If it is a time, choose From: Time." : ""}`;
  const skipped = partitions.length === 1 && !filtered && partitions[0].high > at && items.length && !items.some((item) => item.offset === at);
  return skipped ? `Offset ${at} has no record to show. It was removed by compaction, was aborted, or is a transaction's marker.` : "";
}

/** @param {Search} search @param {boolean} filtered */
function warnings(search, filtered) {
  const { problems, totals, state, partitions } = search;
  const blocked = partitions.filter((p) => p.blocked).length;
  const disordered = state[search.direction].left ? search.disordered : [];
  return [
    search.recreated && "The topic has been deleted and created again. These are the records of the new topic.",
    search.droppedMs === -Infinity && missingOffset(search, filtered),
    problems.length && `The list lacks records of ${count(problems.length)} of ${count(partitions.length)} partitions. ${problems.slice(0, SHOWN_PROBLEMS).join(" ")}`,
    totals.undecoded && `Records that were filtered out without being decoded: ${count(totals.undecoded)}. The first: ${search.undecodedReason}`,
    totals.deleted && `Offsets that were deleted before the search reached them: ${count(totals.deleted)}.`,
    blocked && `Partitions that stop at an open transaction: ${count(blocked)}. read_uncommitted reads past it.`,
    disordered.length && `The timestamps of partition ${disordered.slice(0, SHOWN_PROBLEMS).join(", ")} are out of order, so any time may still gain records.`,
  ].filter(Boolean).map((text) => notice(text, "warn"));
}

/** For which times the list is complete. @param {Search} search @param {Set<Direction>} directions Those that were read. */
function extent(search, directions) {
  const { state, droppedMs } = search;
  const open = [...directions].filter((direction) => state[direction].left > 0);
  if (open.some((direction) => state[direction].pointMs === undefined)) return "Some partitions have not been read yet.";
  const since = Math.max(droppedMs, open.includes("earlier") ? state.earlier.pointMs : -Infinity);
  const bounds = [since > -Infinity && `after ${localTime(since)}`, open.includes("later") && `before ${localTime(state.later.pointMs)}`].filter(Boolean);
  if (search.problems.length) return bounds.length ? `The other partitions are complete ${bounds.join(" and ")}.` : "";
  return bounds.length ? `The list is complete ${bounds.join(" and ")}.` : "The list is complete.";
}

/** A long topic is not read to its end for a range that ends earlier. @param {Search} search @param {Query} query */
function lateRecords({ partitions }, query) {
  const rest = sum(partitions.map((p) => p.rest ?? 0));
  return rest ? h("p", "muted", "Each partition is searched up to its first record from Until on. ",
    h("a", { href: url("topic", { ...query, late: "on" }) }, `Search the other ${count(rest)} offsets for late records`)) : "";
}

/** A full list goes on in a new one. @param {Search} search @param {Query} query */
function continuation({ direction, state }, query) {
  const { left, pointMs } = state[direction];
  /** @type {Query} */
  const range = direction === "later" ? { from: "Time", at: linkTime(pointMs) } : { until: linkTime(pointMs + 1) };
  return h("p", "notice warn", "The list is full. Download takes the whole result. ",
    left && pointMs >= 0 ? h("a", { href: url("topic", { ...query, record: "", ...range }) }, "Continue in a new list") : "");
}

// ---- the page ----

class Results {
  /** The read in progress, apart from the live tail. @type {Direction | null} */
  reading = null;
  /** Whether the last read has ended early. The list then also shows the records ahead of its complete part. */
  interrupted = false;
  /** How many records were asked for in each direction that was read. @type {Map<Direction, number>} */
  goals = new Map();
  /** Ends the read in progress. */
  abort = () => {};
  failure = h("div");
  notices = h("div");
  bar = h("progress", { ariaLabel: "Searched" });
  status = h("p", { className: "muted", role: "status" });
  stop = button("Stop", () => this.abort());
  tail = button("Live tail", () => this.toggleTail());
  more = { later: button("Read more", () => this.read("later")), earlier: button("Read older", () => this.read("earlier")) };

  /** @param {string} id @param {Query} query @param {string} refused */
  constructor(id, query, refused) {
    this.query = query;
    this.search = new Search(requestOf(id, query));
    this.filtered = !query.record && FILTERS.some((name) => query[name]);
    /** @type {(text: string | undefined) => Node | string} */
    const note = (text) => (text ? h("small", "muted note", text) : "");
    /** @type {Table<Found>} */
    this.list = new Table([
      ["Time", (r) => r.time, (r) => h("span", "", time(r.time), note(this.search.isAhead(r) ? "past the complete part" : ""))], ["Partition", (r) => r.partition],
      ["Offset", (r) => r.offset, (r) => h("span", "", h("a", { href: recordUrl(id, r, true) }, String(r.offset)), note(r.transaction))],
      ["Key", (r) => beginning(r.key), (r) => h("div", "key", preview(r.key))], ["Value", (r) => beginning(r.value), (r) => preview(r.value)],
      ["", () => 0, (r) => button("Open", () => inspect(id, r, refused))],
    ], this.filtered ? "No record matches." : "No records here. Produce one, or start the live tail.", this.search.direction === "earlier" ? -1 : 1);
    this.exports = h("span", "toolbar end", button("Download", () => downloadAll(id, this.search)),
      unless(refused, button("Resend all", () => resendAllDialog(id, this.search))));
    this.element = card("", h("div", "toolbar", this.tail, this.stop, this.more.later, this.more.earlier, this.bar, this.exports),
      this.status, this.failure, this.notices, this.list.element);
  }

  get tailing() {
    return this.tail.ariaPressed === "true";
  }

  /** The tail continues the list only if no gap would remain. */
  toggleTail() {
    const { id, partition, isolation, regex, hex, until } = this.query;
    if (!this.tailing && (until || (this.search.direction === "later" && this.search.state.later.left))) {
      go(url("topic", withoutEmpty({ id, partition, isolation, regex, hex, ...Object.fromEntries(FILTERS.map((name) => [name, this.query[name]])), tail: "on" })));
      return;
    }
    this.tail.ariaPressed = String(!this.tailing);
    this.goals.set("later", this.goals.get("later") ?? 0);
    this.list.order = { column: 0, direction: -1 };
    this.list.render(0);
    this.show();
  }

  /** Reads the first records in that direction, or goes on after an interruption, or else doubles them. @param {Direction} direction */
  async read(direction) {
    const settled = this.search.settled(direction);
    const goal = Math.max(this.goals.get(direction) ?? 0, this.filtered ? FIRST_MATCHES : FIRST_RECORDS);
    this.goals.set(direction, settled < goal ? goal : 2 * settled);
    let wanted = true;
    const aborted = new Promise((resolve) => { this.abort = () => resolve(true); });
    this.reading = direction;
    this.failure.replaceChildren();
    this.show();
    const finished = this.search.read(direction, Number(this.goals.get(direction)), () => wanted && this.element.isConnected, () => this.show());
    this.interrupted = await Promise.race([aborted, finished.then(() => false, (error) => {
      if (wanted) this.failure.append(notice(error));
      return true;
    })]);
    wanted = false;
    this.reading = null;
    this.show();
  }

  showButtons() {
    const { search, reading } = this;
    const { state, isFull } = search;
    for (const direction of /** @type {Direction[]} */ (["earlier", "later"])) {
      const unfinished = state[direction].left > 0 || (direction === search.direction && (!state.cursor || search.problems.length > 0));
      const taken = direction === "later" ? this.tailing : search.droppedMs > -Infinity;
      this.more[direction].hidden = Boolean(reading) || !unfinished || taken || isFull;
    }
    this.stop.hidden = this.bar.hidden = !reading;
    this.exports.hidden = !search.items.length;
    this.tail.disabled = !state.cursor;
  }

  show() {
    const { search, reading } = this;
    const { state, searched } = search;
    const directions = new Set(this.goals.keys());
    const left = [...directions].reduce((total, direction) => total + state[direction].left, 0);
    const paused = !reading && !this.interrupted && !this.tailing && !search.isFull;
    const shown = paused ? search.items.filter((item) => !search.isAhead(item)) : search.items;
    this.list.show(shown);
    this.list.element.hidden = !shown.length && (left > 0 || !state.cursor || search.problems.length > 0);
    this.element.ariaBusy = String(Boolean(reading));
    if (state.cursor) {
      Object.assign(this.bar, { max: searched + left || 1, value: searched });
      this.status.textContent = `${count(shown.length)} shown. Searched ${count(searched)} of ${count(searched + left)} offsets${
        this.filtered ? ` (${size(search.totals.bytes)})` : ""}. ${extent(search, directions)}`;
    }
    const notices = h("div", "", ...warnings(search, this.filtered), lateRecords(search, this.query), search.isFull && !this.tailing ? continuation(search, this.query) : "");
    if (notices.textContent !== this.notices.textContent) this.notices.replaceChildren(...notices.childNodes); // A screen reader announces each new one.
    this.showButtons();
  }
}

/** @param {Page} page @param {string} id @param {string} refused Why the user may not resend records. */
export async function records(page, id, refused) {
  const given = Object.fromEntries(page.query);
  const query = await canonical(given).catch((error) => {
    page.root.append(searchForm(id, given, (text) => text));
    throw error;
  });
  page.root.append(searchForm(id, query, (text) => localTime(linkMs(text))));
  if (page.root.isConnected) history.replaceState(null, "", url("topic", query));
  const results = new Results(id, query, refused);
  const { search, element } = results;
  const { partition, at } = search.request;
  if (query.record) page.root.append(h("p", "", `Partition ${partition}, from offset ${at}. `, h("a", { href: url("topic", { id }) }, "Show all partitions")));
  page.root.append(element);
  if (query.tail) results.toggleTail();
  void results.read(search.direction).then(() => {
    const item = query.open && search.items.find(({ offset }) => offset === at);
    if (item && element.isConnected) inspect(id, item, refused);
  });
  await poll(element, 1000, async () => {
    if (results.tailing && search.state.cursor) await search.follow(() => results.tailing && element.isConnected, () => results.show());
  });
}
