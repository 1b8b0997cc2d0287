// Resetting and deleting a group's offsets, and deleting records. Each shows a preview first, and follows the rules of its command.
import { EARLIEST, LATEST, TIMEOUT_MS, byLeader, check, errorNames, flatten, groupBy, kafka, metadata, offsets, sum } from "./api.js";
import { loadPositions, nameOf } from "./figures.js";
import { choice, confirmation, count, field, h, notice, parseInteger, parseTime, previewDialog, refresh, table, time } from "./ui.js";
/** @import {Message, Partition} from "./api.js" */
/** @import {Group} from "./figures.js" */
/** @import {Column} from "./ui.js" */
/** @typedef {Partition & {start: number, end: number, target: number, committed: number, note?: string}} Row */

const NAMES_SHOWN = 5;
const ACTIVE = "The group has active members; stop them first.";
/** @type {Record<string, string>} */
const HINTS = {
  UNKNOWN_MEMBER_ID: ACTIVE, GROUP_SUBSCRIBED_TO_TOPIC: ACTIVE, NON_EMPTY_GROUP: ACTIVE,
  POLICY_VIOLATION: "The topic's cleanup.policy must include delete.",
  REQUEST_TIMED_OUT: "The change may still be applied.",
};

/** @param {Message[]} rows */
const names = (rows) => rows.slice(0, NAMES_SHOWN).map((p) => (p.partitionIndex === undefined ? p.topicName : nameOf(p))).join(", ")
  + (rows.length > NAMES_SHOWN ? ` and ${count(rows.length - NAMES_SHOWN)} more` : "");
/** @param {string} title @param {(row: Row) => number} value @returns {Column<Row>} */
const offsetColumn = (title, value) => [title, value, (row) => (value(row) >= 0 ? String(value(row)) : "–")];
const partitionsField = () => field("Partitions", "partitions", { placeholder: "All, or a list such as 0,2" });

/** @template T @param {Row[]} rows @param {(row: Row) => T} entry @param {string} key The request's name for the topic. */
const byTopic = (rows, entry, key = "name") => groupBy(rows, (p) => p.topic).map(([topic, list]) => ({ [key]: topic, partitions: list.map(entry) }));

/** Throws unless all succeeded, and says which did not. @param {Message[]} results One for each partition or topic. */
function checkAll(results) {
  const failed = results.filter((result) => result.errorCode);
  if (!failed.length) return;
  const reasons = groupBy(failed, (result) => result.errorCode).map(([code, list]) => {
    try {
      return check(list[0]);
    } catch (error) {
      return `${names(list)}: ${/** @type {Error} */ (error).message} ${HINTS[errorNames[code]] ?? ""}`;
    }
  });
  throw new Error(`${reasons.join(" ")} ${failed.length < results.length ? "The others were changed." : ""}`.trim());
}

/** @param {string} topic @param {string} text Partition numbers; empty for all. */
async function selectPartitions(topic, text) {
  const { partitions } = check((await metadata([topic])).topics[0]);
  if (!text.trim()) return partitions;
  return [...new Set(text.trim().split(/[\s,]+/).map((word) => parseInteger(word, "a partition number")))].map((index) => {
    if (!partitions[index]) throw new Error(`The topic ${topic} has no partition ${index}.`);
    return partitions[index];
  });
}

/** Sets `start` and `end`, and `target` to the first offset at or after `ms`, or else the end. @param {Row[]} rows @param {number} [ms] */
async function loadBounds(rows, ms) {
  const [start, end] = await Promise.all([offsets(rows, EARLIEST), offsets(rows, LATEST)]);
  // After the end, so that a record which arrives in between is not skipped.
  const found = ms === undefined ? end : await offsets(rows, ms);
  for (const row of rows) Object.assign(row, { start: start(row), end: end(row), target: found(row) < 0 ? end(row) : found(row) });
  const unavailable = rows.filter((row) => Number.isNaN(row.start + row.end + row.target));
  if (unavailable.length) throw new Error(`Not available: ${names(unavailable)}. Select other partitions, or try again.`);
}

/** Shows how a time was understood. @param {number | undefined} ms */
const timeNote = (ms) => (ms === undefined ? "" : h("p", "muted", "The first record at or after ", time(ms), ` (${new Date(ms).toJSON()}).`));

/** The chosen partitions, or else those with a committed offset. @param {Group} group @param {Record<string, string>} values @returns {Promise<Row[]>} */
async function selectOfGroup(group, values) {
  const [topic, current] = [values.topic.trim(), { ...group }];
  if (!topic && values.partitions?.trim()) throw new Error("Enter the topic of these partitions.");
  await loadPositions([current]);
  if (!current.positions) throw new Error("The group's offsets could not be read. Try again.");
  checkAll(current.positions.filter((p) => p.errorCode && (!topic || p.topic === topic)));
  const positions = current.positions.filter((p) => p.offset >= 0);
  const committed = new Map(positions.map((p) => [nameOf(p), p.offset]));
  const partitions = topic ? await selectPartitions(topic, values.partitions ?? "")
    : (await metadata([...new Set(positions.map((p) => p.topic))])).topics.flatMap((t) => t.partitions).filter((p) => committed.has(nameOf(p)));
  return partitions.map((p) => ({ ...p, start: NaN, end: NaN, target: NaN, committed: committed.get(nameOf(p)) ?? NaN }));
}

/** @param {Group} group */
function topicField(group) {
  const element = field("Topic", "topic", { placeholder: "All with a committed offset", autocomplete: "off" });
  const topics = [...new Set(group.positions?.map((p) => p.topic))];
  element.append(h("datalist", { id: "group-topics" }, ...topics.map((value) => h("option", { value }))));
  element.querySelector("input")?.setAttribute("list", "group-topics");
  return element;
}

/** @param {string} to @param {string} text @returns {{ms?: number, wanted: (row: Row) => number}} */
function readReset(to, text) {
  if (to === "Time") return { ms: parseTime(text), wanted: (row) => row.target };
  if (to === "Earliest" || to === "Latest") {
    if (text.trim()) throw new Error(`${to} takes no value. Choose Offset, Time or Shift, or clear the value.`);
    return { wanted: (row) => (to === "Earliest" ? row.start : row.end) };
  }
  const number = to === "Shift" ? parseInteger(text, "a shift such as -100", true) : parseInteger(text, "an offset of 0 or more");
  return { wanted: (row) => (to === "Shift" ? row.committed + number : number) };
}

/** @param {string} groupId */
const coordinatorOf = async (groupId) => (await kafka("FindCoordinator", { key: groupId })).nodeId;

/** @param {Group} group @param {Row[]} rows */
async function commit({ groupId, type }, rows) {
  const coordinator = await coordinatorOf(groupId);
  if (type === "share") {
    const topics = byTopic(rows, (p) => ({ partitionIndex: p.partitionIndex, startOffset: p.target }), "topicName");
    return checkAll(flatten((await kafka("AlterShareGroupOffsets", { groupId, topics }, coordinator)).responses));
  }
  const topics = byTopic(rows, (p) => ({ partitionIndex: p.partitionIndex, committedOffset: p.target, committedMetadata: "" }));
  return checkAll(flatten((await kafka("OffsetCommit", { groupId, generationIdOrMemberEpoch: -1, topics }, coordinator)).topics));
}

/** @param {Group} group */
export function resetDialog(group) {
  previewDialog("Reset offsets", [
    topicField(group), partitionsField(), choice("Reset to", "to", ["Earliest", "Latest", "Offset", "Time", "Shift"]),
    field("Offset, time or shift", "value", { placeholder: "1200, 2026-03-01 14:30 or -100" }),
  ], async (values) => {
    const { ms, wanted } = readReset(values.to, values.value);
    const rows = await selectOfGroup(group, values);
    if (!rows.length) throw new Error("The group has no committed offsets. Enter a topic.");
    const uncommitted = rows.filter((row) => Number.isNaN(row.committed));
    if (values.to === "Shift" && uncommitted.length) throw new Error(`There is no committed offset to shift in ${names(uncommitted)}.`);
    await loadBounds(rows, ms);
    for (const row of rows) {
      const offset = wanted(row);
      row.end = ms === undefined ? row.end : Math.max(row.end, offset);
      row.target = Math.min(Math.max(offset, row.start), row.end);
      if (row.target !== offset) row.note = `${offset} is out of range`;
    }
    return [timeNote(ms), table(rows, [["Partition", nameOf], offsetColumn("Current", (p) => p.committed), offsetColumn("New", (p) => p.target),
      ["New lag", (p) => p.end - p.target], ["Note", (p) => p.note ?? ""]], ""), group.members.length ? notice(ACTIVE, "warn") : "",
    confirmation("", "Reset", () => commit(group, rows).then(refresh))];
  });
}

/** @param {Group} group @param {Row[]} rows */
async function deleteOffsets({ groupId, type }, rows) {
  const coordinator = await coordinatorOf(groupId);
  if (type === "share") {
    const topics = groupBy(rows, (p) => p.topic).map(([topicName]) => ({ topicName }));
    return checkAll((await kafka("DeleteShareGroupOffsets", { groupId, topics }, coordinator)).responses);
  }
  const topics = byTopic(rows, ({ partitionIndex }) => ({ partitionIndex }));
  return checkAll(flatten((await kafka("OffsetDelete", { groupId, topics }, coordinator)).topics));
}

/** A share group's offsets are deleted by topic. @param {Group} group */
export function deleteOffsetsDialog(group) {
  previewDialog("Delete offsets", [topicField(group), group.type === "share" ? "" : partitionsField()], async (values) => {
    const rows = (await selectOfGroup(group, values)).filter((row) => row.committed >= 0);
    if (!rows.length) throw new Error("The group has no committed offsets in these partitions.");
    return [table(rows, [["Partition", nameOf], offsetColumn("Offset to delete", (p) => p.committed)], ""),
      h("p", "", "Consumers will then start where their auto.offset.reset says. This cannot be undone."),
      confirmation("delete", "Delete", () => deleteOffsets(group, rows).then(refresh))];
  });
}

/** @param {Row[]} rows */
async function deleteRecords(rows) {
  const results = await Promise.all(byLeader(rows).map(([leader, led]) => {
    const topics = byTopic(/** @type {Row[]} */ (led), (p) => ({ partitionIndex: p.partitionIndex, offset: p.target }));
    return kafka("DeleteRecords", { topics, timeoutMs: TIMEOUT_MS }, leader).then((response) => flatten(response.topics),
      (error) => led.map((p) => ({ ...p, errorCode: -1, errorMessage: `${error.message}; the records may have been deleted.` })));
  }));
  checkAll(results.flat());
}

/** @param {string} topic */
export function deleteRecordsDialog(topic) {
  previewDialog("Delete records", [
    partitionsField(), choice("Delete", "to", ["Before an offset", "Before a time", "All records"]),
    field("Offset or time", "value", { placeholder: "1200 or 2026-03-01 14:30" }),
  ], async ({ partitions, to, value }) => {
    if (to === "All records" && value.trim()) throw new Error("All records takes no offset or time. Clear the value, or change the choice.");
    const ms = to === "Before a time" ? parseTime(value) : undefined;
    const offset = to === "Before an offset" ? parseInteger(value, "an offset of 0 or more") : undefined;
    const rows = /** @type {Row[]} */ (await selectPartitions(topic, partitions));
    await loadBounds(rows, ms);
    for (const row of rows) row.target = Math.max(offset ?? row.target, row.start);
    // Limiting the offset to the end would turn a typo into the loss of the whole partition.
    const beyond = rows.filter((row) => row.target > row.end);
    if (beyond.length) throw new Error(`The offset is beyond the end of ${names(beyond)}. Select other partitions, or All records.`);
    const affected = rows.filter((row) => row.target > row.start);
    if (!affected.length) return [timeNote(ms), notice("There are no such records to delete.", "warn")];
    return [timeNote(ms), table(affected, [["Partition", nameOf], offsetColumn("Start offset", (p) => p.start), offsetColumn("New start", (p) => p.target),
      offsetColumn("End offset", (p) => p.end), ["Deleted (at most)", (p) => p.target - p.start]], ""),
    h("p", "", `Up to ${count(sum(affected.map((p) => p.target - p.start)))} records will be deleted. This cannot be undone.`),
    confirmation(topic, "Delete", () => deleteRecords(affected).then(refresh))];
  });
}
