// The list of topics, and one topic.
import { topicAccess } from "./access.js";
import { configs, lossNotice } from "./admin.js";
import { EARLIEST, LATEST, TIMEOUT_MS, check, groupBy, kafka, metadata, offsets, propagated, sum, task } from "./api.js";
import { replication, sizes } from "./figures.js";
import { consumers } from "./groups.js";
import { liveColumns } from "./load.js";
import { deleteRecordsDialog } from "./offsets.js";
import { mayDeleteAllTopics, onAnyTopic, refusal } from "./permissions.js";
import { Check, counted, mirrorTiles, notChecked, problemList, stateColumn, update } from "./problems.js";
import { produceDialog } from "./produce.js";
import { records } from "./records.js";
import { area, button, card, confirmation, dialog, explainDisabled, field, form, go, gradually, h, heading, link, notice, pairs, pill, previewDialog,
  size, table, tableView, tabs, tiles, unless, url } from "./ui.js";
/** @import {Partition, Topic} from "./api.js" */
/** @import {Remote} from "./figures.js" */
/** @import {Column, Page} from "./ui.js" */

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
  const optional = { type: "number", min: "1", placeholder: "Cluster default" };
  dialog("Create topic", form([
    field("Name", "topic", { required: true }), field("Partitions", "partitions", optional),
    field("Replication factor", "factor", optional), area("Settings, one NAME=VALUE per line", "settings"),
  ], "Create", async (values) => {
    const entry = { name: values.topic.trim(), numPartitions: Number(values.partitions || -1), replicationFactor: Number(values.factor || -1),
      configs: pairs(values.settings).map(({ key, value }) => ({ name: key, value })) };
    check((await kafka("CreateTopics", { topics: [entry], timeoutMs: TIMEOUT_MS })).topics[0]);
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
  const [cluster, reason] = await Promise.all([replication(), onAnyTopic("Create")]);
  unless(reason, create);
  explainDisabled(page);
  /** @type {Map<Partition, number>} */
  const counts = new Map();
  const parts = groupBy(cluster.topics.flatMap((t) => t.partitions), (p) => p.leaderId).map(async ([, led]) => {
    const [start, end] = await bounds(led);
    for (const p of led) counts.set(p, end(p) - start(p));
  });
  const live = liveColumns("topics", (/** @type {Topic} */ t) => t.name);
  const view = tableView(cluster.topics, [
    ["Topic", (t) => t.name, (t) => h("span", "", link("topic", t.name), " ", t.isInternal ? pill("internal") : "")],
    stateColumn((t) => findings.labels(t.partitions, t.isCopy)), ["Partitions", (t) => t.partitions.length],
    ["Replication factor", (t) => t.partitions[0]?.replicaNodes.length ?? NaN], ["Records (at most)", (t) => sum(t.partitions.map((p) => counts.get(p) ?? NaN))],
    live.size, ...live.rates,
  ], `There are no topics that you may describe.${reason ? " The Users page shows your name and groups." : " Create one to get started."}`, page);
  findings.watch(page.root.appendChild(h("div", "", alerts)), () => {
    update(alerts, problemLinks(findings), notChecked(findings.result.notChecked));
    view.render(view.start);
  });
  await gradually(page.root, parts, () => [card("", view.show(cluster.topics))]);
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

/** @param {Partition[]} partitions @param {Awaited<ReturnType<typeof sizes>>} bytes */
function tieredStorage(partitions, bytes) {
  const rows = partitions.map((p) => {
    const remote = bytes.remote(p);
    const problems = [remote?.copyProblem, remote?.deleteProblem && `deletion is failing: ${remote.deleteProblem}`];
    return { index: p.partitionIndex, state: copyState(remote), local: bytes.leader(p), remote: remote?.remoteBytes ?? NaN,
      lag: remote?.lagBytes ?? NaN, reason: problems.filter(Boolean).join("; ") };
  });
  return {
    figures: { "Remote size": size(sum(rows.map((row) => row.remote))), "Copy lag": size(sum(rows.map((row) => row.lag))) },
    card: card("Tiered storage", table(rows, [
      ["Partition", (row) => row.index], ["State", (row) => row.state[0], (row) => pill(...row.state)],
      ["Local size", (row) => row.local, (row) => size(row.local)], ["Remote size", (row) => row.remote, (row) => size(row.remote)],
      ["Copy lag", (row) => row.lag, (row) => size(row.lag)], ["Reason", (row) => row.reason],
    ], "No partitions.")),
  };
}

/** @param {Page} page @param {Topic} entry @param {Check} findings */
async function partitionsTab(page, entry, findings) {
  const [[start, end], bytes] = await Promise.all([bounds(entry.partitions), sizes(entry)]);
  const tiered = entry.partitions.some(bytes.remote) ? tieredStorage(entry.partitions, bytes) : null;
  const live = liveColumns("partitions", (/** @type {Partition} */ p) => p.partitionIndex, entry.name);
  const sizeTitle = tiered ? "Local size" : "Size";
  const view = tableView(entry.partitions, [...partitionColumns(findings), ["Start offset", start], ["End offset", end],
    [sizeTitle, bytes.leader, (p) => size(bytes.leader(p))], ...live.rates], "No partitions.", page);
  page.root.append(tiles({ Partitions: entry.partitions.length, "Records (at most)": sum(entry.partitions.map((p) => end(p) - start(p))),
    [sizeTitle]: size(sum(entry.partitions.map(bytes.leader))), [tiered ? "Local with replicas" : "Size with replicas"]: size(sum(entry.partitions.map(bytes.total))),
    ...tiered?.figures }),
  card("", live.watch(view)), tiered?.card ?? "");
  return view;
}

/** @param {string} id @param {number} current */
function partitionsDialog(id, current) {
  previewDialog("Add partitions", [field(`New number of partitions (now ${current})`, "partitions",
    { required: true, type: "number", min: String(current + 1), max: "100000" })], async (values) => {
    const growth = { topic: id, partitions: Number(values.partitions) };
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
  /** @type {Awaited<ReturnType<typeof partitionsTab>> | undefined} */
  let view;
  findings.watch(page.root.appendChild(h("div", "", alerts)), () => {
    const mirror = findings.mirrors.get(id);
    update(alerts, problemList(findings.result.problems, true), notChecked(findings.result.notChecked), mirror ? mirrorTiles(mirror) : "");
    const restoring = findings.result.problems.some(({ name }) => name === "restore-unfinished") ? "The topic is read-only until its restore has finished." : "";
    unless(refused("Write") || (mirror?.hasCopy ? "A mirror topic is read-only until it is promoted." : restoring), produce);
    explainDisabled(page);
    view?.render(view.start);
  });
  page.root.append(tabs("topic", id, ["Records", "Partitions", "Consumers", "Access", "Settings"], tab));
  if (tab === "Settings") await configs(page, "Topic", id, refused("AlterConfigs"));
  else if (tab === "Consumers") await consumers(page, id);
  else if (tab === "Access") await topicAccess(page, id, refused);
  else if (tab === "Partitions") view = await partitionsTab(page, (await replication(id)).topics[0] ?? entry, findings);
  else if (refused("Read")) page.root.append(notice(`Not authorized. ${refused("Read")}`, "warn"));
  else await records(page, id, refused("Write") && await onAnyTopic("Write"));
}
