// Resetting and deleting a group's offsets, and deleting records. The node plans each with the code of its command; exactly that preview is applied.
import { lossNotice } from "./admin.js";
import { TIMEOUT_MS, byLeader, errorNames, flatten, groupBy, kafka, sum, task } from "./api.js";
import { nameOf } from "./figures.js";
import { errorText } from "./refusals.js";
import { choice, confirmation, count, field, h, notice, parseInteger, previewDialog, readTime, refresh, table, time } from "./ui.js";
/** @import {Message} from "./api.js" */
/** @import {Group, Row} from "./figures.js" */
/** @import {Column} from "./ui.js" */

const NAMES_SHOWN = 5;
const ACTIVE = "The group has active members; stop them first.";
/** @type {Record<string, string>} */
const HINTS = {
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
  const reasons = groupBy(failed, (result) => result.errorCode).map(([code, list]) => `${names(list)}: ${errorText(list[0])} ${HINTS[errorNames[code]] ?? ""}`);
  throw new Error(`${reasons.join(" ")} ${failed.length < results.length ? "The others were changed." : ""}`.trim());
}

/**
 * @param {string} name @param {string} topic @param {string} partitions Numbers; empty for all. @param {Message} input
 * @returns {Promise<{result: Row[], errors: string}>}
 */
function plan(name, topic, partitions, input) {
  const numbers = partitions.split(/[\s,]+/).filter(Boolean).map((word) => parseInteger(word, "a partition number"));
  if (!topic && numbers.length) throw new Error("Enter the topic of these partitions.");
  return task(name, { ...input, selection: numbers.length ? `${topic}:${numbers}` : topic });
}

/** @param {Row[]} rows */
function checkAvailable(rows) {
  const failed = rows.filter((row) => row.errorCode);
  if (failed.length) throw new Error(`Not available: ${names(failed)}. Select other partitions, or try again.\n${errorText(failed[0])}`);
}

/** Shows how a time was understood. @param {number | undefined} ms */
const timeNote = (ms) => (ms === undefined ? "" : h("p", "muted", "The first record at or after ", time(ms), ` (${new Date(ms).toJSON()}).`));

/** @param {Group} group */
function topicField(group) {
  const element = field("Topic", "topic", { placeholder: "All with a committed offset", autocomplete: "off" });
  const topics = [...new Set(group.positions.map((p) => p.topic))];
  element.append(h("datalist", { id: "group-topics" }, ...topics.map((value) => h("option", { value }))));
  element.querySelector("input")?.setAttribute("list", "group-topics");
  return element;
}

/** @param {string} to @param {string} text */
async function readNumber(to, text) {
  if (to === "Time") return readTime(text);
  if (to === "Shift") return parseInteger(text, "a shift such as -100", true);
  if (to === "Offset") return parseInteger(text, "an offset of 0 or more");
  if (text.trim()) throw new Error(`${to} takes no value. Choose Offset, Time or Shift, or clear the value.`);
  return undefined;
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
  ], async ({ topic, partitions, to, value }) => {
    const number = await readNumber(to, value);
    const { result: rows, errors } = await plan("plan-reset", topic.trim(), partitions, { groupId: group.groupId, to, number });
    if (!rows.length) throw new Error("The group has no committed offsets. Enter a topic.");
    checkAvailable(rows);
    return [timeNote(to === "Time" ? number : undefined),
      table(rows, [["Partition", nameOf], offsetColumn("Current", (p) => p.committed), offsetColumn("New", (p) => p.target), offsetColumn("End", (p) => p.end)], ""),
      ...errors.split("\n", NAMES_SHOWN).filter(Boolean).map((line) => notice(line, "warn")), group.members.length ? notice(ACTIVE, "warn") : "",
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
    const { result } = await plan("plan-reset", values.topic.trim(), values.partitions ?? "", { groupId: group.groupId });
    const rows = result.filter((row) => row.committed >= 0);
    if (!rows.length) throw new Error("The group has no committed offsets in these partitions.");
    return [table(rows, [["Partition", nameOf], offsetColumn("Offset to delete", (p) => p.committed)], ""),
      h("p", "", "Consumers will then start where their auto.offset.reset says. This cannot be undone."),
      group.members.length ? notice("The group has active members. The offsets of the topics that they read cannot be deleted until they stop.", "warn") : "",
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
    lossNotice(topic), partitionsField(), choice("Delete", "to", ["Before an offset", "Before a time", "All records"]),
    field("Offset or time", "value", { placeholder: "1200 or 2026-03-01 14:30" }),
  ], async ({ partitions, to, value }) => {
    if (to === "All records" && value.trim()) throw new Error("All records takes no offset or time. Clear the value, or change the choice.");
    const ms = to === "Before a time" ? await readTime(value) : undefined;
    const offset = to === "Before an offset" ? parseInteger(value, "an offset of 0 or more") : undefined;
    const { result: rows } = await plan("plan-deletion", topic, partitions, { offset, ms });
    const beyond = rows.filter((row) => errorNames[row.errorCode] === "OFFSET_OUT_OF_RANGE");
    if (beyond.length) throw new Error(`The offset is beyond the end of ${names(beyond)}. Select other partitions, or All records.`);
    checkAvailable(rows);
    const affected = rows.filter((row) => row.target > row.start);
    if (!affected.length) return [timeNote(ms), notice("There are no such records to delete.", "warn")];
    return [timeNote(ms), table(affected, [["Partition", nameOf], offsetColumn("Start offset", (p) => p.start), offsetColumn("New start", (p) => p.target),
      offsetColumn("End offset", (p) => p.end), ["Deleted (at most)", (p) => p.target - p.start]], ""),
    h("p", "", `Up to ${count(sum(affected.map((p) => p.target - p.start)))} records will be deleted. This cannot be undone.`),
    confirmation(topic, "Delete", () => deleteRecords(affected).then(refresh))];
  });
}
