// The list of topics, and one topic.
import { topicAccess } from "./access.js";
import { configs, lossNotice, readConfigs } from "./admin.js";
import { EARLIEST, LATEST, TIMEOUT_MS, check, groupBy, kafka, metadata, offsets, propagated, sum, task } from "./api.js";
import { nameOf, replication, sizes } from "./figures.js";
import { consumers } from "./groups.js";
import { liveColumns } from "./load.js";
import { deleteRecordsDialog } from "./offsets.js";
import { mayDeleteAllTopics, onAnyTopic, refusal } from "./permissions.js";
import { Check, counted, mirrorTiles, notChecked, problemList, stateColumn, update } from "./problems.js";
import { produceDialog } from "./produce.js";
import { records } from "./records.js";
import { area, button, card, confirmation, dialog, explainDisabled, field, form, go, h, heading, link, notice, pairs, parseInteger, pill, poll, pollParts,
  previewDialog, size, tableView, tabs, tiles, unless, url } from "./ui.js";
/** @import {Partition, Topic} from "./api.js" */
/** @import {Remote} from "./figures.js" */
/** @import {Column, Page, Table} from "./ui.js" */
/** @typedef {{index: number, state: [string, string], local: number, remote: number, lag: number, reason: string}} TieredRow */

/** Each reading asks for the offsets of all these partitions. @param {number} partitions */
const pauseFor = (partitions) => (partitions > 1000 ? 30000 : 10000);

/** @param {Partition[]} partitions */
const bounds = (partitions) => Promise.all([offsets(partitions, EARLIEST), offsets(partitions, LATEST)]);
/** @param {string} name */
const exists = async (name) => !(await metadata([name])).topics[0].errorCode;

/** @param {Check} findings @returns {Column<Partition>[]} */
export const partitionColumns = (findings) => [
  ["Partition", (p) => p.partitionIndex], stateColumn((p) => findings.labels([p])),
  ["Leader", (p) => String(p.leaderId), (p) => (p.leaderId < 0 ? "–" : link("broker", p.leaderId))],
  ["Replicas", (p) => p.replicaNodes.join(", ")], ["ISR", (p) => p.isrNodes.join(", ")],
];

function createDialog() {
  const optional = { inputMode: "numeric", placeholder: "Cluster default" };
  /** @param {string} text @param {string} expected */
  const numberOf = (text, expected) => (text.trim() ? parseInteger(text, expected) : -1);
  dialog("Create topic", form([
    field("Name", "topic", { required: true }), field("Partitions", "partitions", optional),
    field("Replication factor", "factor", optional), area("Settings, one NAME=VALUE per line, such as retention.ms=7d", "settings"),
  ], "Create", async (values) => {
    const settings = await readConfigs("Topic", pairs(values.settings).map(({ key, value }) => ({ name: key, value })));
    const entry = { name: values.topic.trim(), numPartitions: numberOf(values.partitions, "a number of partitions"),
      replicationFactor: numberOf(values.factor, "a number of replicas"), configs: settings.values };
    await kafka("CreateTopics", { topics: [entry], timeoutMs: TIMEOUT_MS }).then((response) => check(response.topics[0])).catch(settings.explain);
    await propagated(() => exists(entry.name));
    go(url("topic", { id: entry.name }));
  }));
}

/** The affected topics may be on any page of the list, so each problem links to a filter. @param {Check} findings */
function problemLinks(findings) {
  const links = findings.result.problems.filter(({ name, affected }) => name && affected.length).map(({ name, severity, affected }) =>
    h("a", { href: url("topics", { q: name }), className: `pill ${severity === "error" ? "bad" : "warn"}` },
      `${name}: ${counted(new Set(affected.map(([id]) => id)).size, "topic")}`));
  return links.length ? h("p", "pills", ...links) : "";
}

/** @param {Page} page */
export async function topics(page) {
  const [create, findings, alerts] = [button("Create topic", createDialog, "primary"), new Check(), h("div")];
  heading(page, "Topics", create);
  /** @type {Topic[]} */
  let list = [];
  /** By the partition's name. @type {Map<string, number>} */
  let counts = new Map();
  const live = liveColumns("topics", (/** @type {Topic} */ t) => t.name);
  const view = tableView(list, [
    ["Topic", (t) => t.name, (t) => h("span", "", link("topic", t.name), " ", t.isInternal ? pill("internal") : "")],
    stateColumn((t) => findings.labels(t.partitions, t.isCopy)), ["Partitions", (t) => t.partitions.length],
    ["Replication factor", (t) => t.partitions[0]?.replicaNodes.length ?? NaN], ["Records (at most)", (t) => sum(t.partitions.map((p) => counts.get(nameOf(p)) ?? NaN))],
    live.size, ...live.rates,
  ], "There are no topics that you may describe.", page);
  const permitted = onAnyTopic("Create").then((reason) => {
    unless(reason, create);
    explainDisabled(page);
    view.emptyText += reason ? " The Users page shows your name and groups." : " Create one to get started.";
  });
  findings.watch(page.root.appendChild(h("div", "", alerts)), () => {
    update(alerts, problemLinks(findings), notChecked(findings.result.notChecked));
    view.render(view.start);
  });
  await pollParts(page.root, view, () => pauseFor(counts.size), async () => {
    [{ topics: list }] = await Promise.all([replication(), permitted]);
    const partitions = list.flatMap((t) => t.partitions);
    counts = new Map(partitions.map((p) => [nameOf(p), counts.get(nameOf(p)) ?? NaN]));
    return groupBy(partitions, (p) => p.leaderId).map(async ([, led]) => {
      const [start, end] = await bounds(led);
      for (const p of led) counts.set(nameOf(p), end(p) - start(p));
    });
  }, () => list);
  live.watch(view);
}

/** @param {Remote | null} remote @returns {[string, string]} The state and its tone. */
function copyState(remote) {
  if (!remote) return ["Unknown", ""];
  if (remote.failing) return ["Failing", "bad"];
  if (remote.copyProblem) return ["Waiting", "warn"];
  if (Number.isNaN(remote.lagBytes)) return ["Loading", ""];
  return [remote.lagBytes > 0 ? "Copying" : "Up to date", "good"];
}

/** @param {Partition[]} partitions @param {Awaited<ReturnType<typeof sizes>>} bytes @returns {TieredRow[]} */
const tieredRows = (partitions, bytes) => partitions.map((p) => {
  const remote = bytes.remote(p);
  const problems = [remote?.copyProblem, remote?.deleteProblem && `deletion is failing: ${remote.deleteProblem}`];
  return { index: p.partitionIndex, state: copyState(remote), local: bytes.leader(p), remote: remote?.remoteBytes ?? NaN,
    lag: remote?.lagBytes ?? NaN, reason: problems.filter(Boolean).join("; ") };
});

/** @param {string} id */
async function readPartitions(id) {
  const entry = (await replication(id)).topics[0] ?? check((await metadata([id])).topics[0]);
  const [[start, end], bytes] = await Promise.all([bounds(entry.partitions), sizes(entry)]);
  const { partitions } = entry;
  return { partitions, start, end, bytes, tiered: partitions.some(bytes.remote) ? tieredRows(partitions, bytes) : null };
}

/** @param {Awaited<ReturnType<typeof readPartitions>>} reading */
const partitionTiles = ({ partitions, start, end, bytes, tiered }) => tiles({
  Partitions: partitions.length, "Records (at most)": sum(partitions.map((p) => end(p) - start(p))),
  [tiered ? "Local size" : "Size"]: size(sum(partitions.map(bytes.leader))),
  [tiered ? "Local with replicas" : "Size with replicas"]: size(sum(partitions.map(bytes.total))),
  ...tiered && { "Remote size": size(sum(tiered.map((row) => row.remote))), "Copy lag": size(sum(tiered.map((row) => row.lag))) },
});

/** Returns a function that draws the states again. @param {Page} page @param {string} id @param {Check} findings */
async function partitionsTab(page, id, findings) {
  const [status, summary, lists] = [0, 1, 2].map(() => page.root.appendChild(h("div")));
  const live = liveColumns("partitions", (/** @type {Partition} */ p) => p.partitionIndex, id);
  const copies = tableView(/** @type {TieredRow[]} */ ([]), [
    ["Partition", (row) => row.index], ["State", (row) => row.state[0], (row) => pill(...row.state)],
    ["Local size", (row) => row.local, (row) => size(row.local)], ["Remote size", (row) => row.remote, (row) => size(row.remote)],
    ["Copy lag", (row) => row.lag, (row) => size(row.lag)], ["Reason", (row) => row.reason],
  ], "No partitions.");
  const tieredCard = card("Tiered storage", copies.element);
  /** @type {Awaited<ReturnType<typeof readPartitions>>} */
  let now;
  /** @type {Table<Partition> | undefined} */
  let view;
  await poll(status, () => pauseFor(view?.rows.length ?? 0), async () => {
    now = await readPartitions(id);
    update(summary, partitionTiles(now));
    if (!view) {
      view = tableView(now.partitions, [...partitionColumns(findings), ["Start offset", (p) => now.start(p)], ["End offset", (p) => now.end(p)],
        [now.tiered ? "Local size" : "Size", (p) => now.bytes.leader(p), (p) => size(now.bytes.leader(p))], ...live.rates], "No partitions.", page);
      lists.append(card("", live.watch(view)));
    }
    view.show(now.partitions);
    copies.show(now.tiered ?? []);
    if (!now.tiered) tieredCard.remove();
    else if (!tieredCard.parentNode) lists.append(tieredCard);
  });
  return () => view?.render(view.start);
}

/** @param {string} id @param {number} current */
function partitionsDialog(id, current) {
  previewDialog("Add partitions", [field(`New number of partitions (now ${current})`, "partitions",
    { required: true, inputMode: "numeric" })], async (values) => {
    const growth = { topic: id, partitions: parseInteger(values.partitions, "a number of partitions") };
    if (growth.partitions > 100000) throw new Error("Enter at most 100,000 partitions.");
    const { loss } = (await task("add-partitions", growth)).result;
    return [loss ? notice(`The cluster needs ${id}. With more partitions, ${loss}.`) : "",
      h("p", "", `${id} will have ${growth.partitions} partitions. This cannot be undone. Many keys will go to another partition than before, `
        + "so consumers can read their new records before their old ones."),
      confirmation(loss && id, "Add", async () => {
        await task("add-partitions", { ...growth, execute: true });
        await propagated(async () => (await metadata([id])).topics[0].partitions.length >= growth.partitions);
        go(url("topic", { id, tab: "Partitions" }));
      })];
  });
}

/** @param {string} id */
function deleteDialog(id) {
  dialog("Delete topic", h("p", "", `All records of ${id} will be deleted. This cannot be undone.`), lossNotice(id, { deletesTopic: true }), confirmation(id, "Delete", async () => {
    check((await kafka("DeleteTopics", { topicNames: [id], timeoutMs: TIMEOUT_MS })).responses[0]);
    await propagated(async () => !(await exists(id)));
    go("#/topics");
  }));
}

/** @param {Page} page */
export async function topic(page) {
  const id = page.query.get("id") ?? "";
  const tab = page.query.get("tab") ?? "Records";
  const actions = h("div", "toolbar");
  heading(page, id, actions);
  const entry = check((await metadata([id])).topics[0]);
  const refused = refusal(entry.topicAuthorizedOperations, "this topic");
  const produce = unless(refused("Write"), button("Produce a record", () => produceDialog(id), "primary"));
  const grow = unless(refused("Alter"), button("Add partitions", () => partitionsDialog(id, entry.partitions.length)));
  actions.append(produce, grow, unless(refused("Delete"), button("Delete records", () => deleteRecordsDialog(id), "danger")),
    unless(refused("Delete") && await mayDeleteAllTopics() ? "" : refused("Delete"), button("Delete topic", () => deleteDialog(id), "danger")));
  explainDisabled(page);
  const [findings, alerts] = [new Check(id), h("div")];
  let redraw = () => {};
  findings.watch(page.root.appendChild(h("div", "", alerts)), () => {
    const mirror = findings.mirrors.get(id);
    update(alerts, problemList(findings.result.problems, true), notChecked(findings.result.notChecked), mirror ? mirrorTiles(mirror) : "");
    const restoring = findings.result.problems.some(({ name }) => name === "restore-unfinished") ? "The topic is read-only until its restore has finished." : "";
    unless(refused("Write") || (mirror?.hasCopy ? "A mirror topic is read-only until it is promoted." : restoring), produce);
    explainDisabled(page);
    redraw();
  });
  page.root.append(tabs("topic", id, ["Records", "Partitions", "Consumers", "Access", "Settings"], tab));
  if (tab === "Settings") await configs(page, "Topic", id, refused("AlterConfigs"));
  else if (tab === "Consumers") await consumers(page, id);
  else if (tab === "Access") await topicAccess(page, id, refused);
  else if (tab === "Partitions") redraw = await partitionsTab(page, id, findings);
  else if (refused("Read")) page.root.append(notice(`Not authorized. ${refused("Read")}`, "warn"));
  else await records(page, id, refused("Write") && await onAnyTopic("Write"));
}
