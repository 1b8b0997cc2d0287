// Classic, consumer, share and streams groups.
import { brokerIds, call, check, groupBy, incomplete, isDenied, kafka, sum } from "./api.js";
import { configs } from "./admin.js";
import { timeline } from "./charts.js";
import { listGroups, loadGroups, nameOf } from "./figures.js";
import { deleteOffsetsDialog, resetDialog } from "./offsets.js";
import { onGroup } from "./permissions.js";
import { LIST_PAUSE_MS, Table, button, card, count, deleteButton, explainDisabled, go, h, heading, link, notice, pill, poll, pollParts, tableView, tabs, tiles,
  unless, url } from "./ui.js";
/** @import {Message} from "./api.js" */
/** @import {Group, Row} from "./figures.js" */
/** @import {Column, Page} from "./ui.js" */
/** @import {Mark} from "./charts.js" */

const MIRROR_GROUP = "__dohle_mirror";
const EVENT_ID_BYTES = 94; // GROUP_EVENT_ID_BYTES of the server.
const MANY_OFFSETS = 1000;
const SLOW_PAUSE_MS = 30000; // With that many offsets.
/** @type {Record<string, string>} */
const TONES = { Stable: "good", Empty: "", Dead: "bad" };

/** @param {Group} entry */
const lagText = ({ groupId, lag }) => (groupId === MIRROR_GROUP ? h("a", { href: "#/mirrors" }, "See Mirrors")
  : lag?.neverCommitted ? `no commit, up to ${count(lag.waiting)}` : `${lag?.unknown ? "at least " : ""}${count(lag?.records ?? NaN)}`);
/** @param {number} ms */
const secondsText = (ms) => count(ms >= 0 ? Math.round(ms / 1000) : NaN);
/** @param {Group} entry */
const ageText = ({ lag }) => `${lag?.unknownAges && lag.ageMs ? "at least " : ""}${secondsText(lag?.ageMs ?? NaN)}`;
/** @param {number} offset */
const known = (offset) => (offset < 0 ? NaN : offset);

/** Links to the record that the group reads next, if there is one. @param {Row} row */
function offsetLink({ topic, partitionIndex, committed, lag }) {
  const query = { id: topic, from: "Offset", at: String(committed), partition: String(partitionIndex) };
  return committed >= 0 && lag > 0 ? h("a", { href: url("topic", query), title: "Show the record at this offset" }, count(committed)) : count(known(committed));
}

/** The groups of all brokers. Each keeps its figures until the next ones arrive. */
class GroupList {
  /** By coordinator. @type {Map<number, Group[]>} */
  #lists = new Map();
  /** The refusal for each group that the user may list but not describe. Asking again would fill the audit log. @type {Map<string, string>} */
  #refusals = new Map();

  /** @param {string} [topic] Whose consumers are wanted. */
  constructor(topic) {
    this.topic = topic;
  }

  get rows() {
    return [...this.#lists.values()].flat();
  }

  /** Shows the first error as a warning. @param {Group[]} list */
  async #load(list) {
    const [refusal] = list.flatMap(({ groupId }) => this.#refusals.get(groupId) ?? []);
    const wanted = list.filter(({ groupId }) => !this.#refusals.has(groupId));
    const errors = await loadGroups(wanted, this.topic).catch((error) => {
      for (const entry of wanted) Object.assign(entry, { positions: [], members: [], lag: undefined });
      throw error;
    });
    if (isDenied(new Error(errors))) for (const { groupId, lag } of wanted) if (!lag) this.#refusals.set(groupId, errors);
    if (errors || refusal) incomplete((errors || refusal).split("\n")[0]);
  }

  /** Reads each broker's groups, and then their lag. Returns those steps. */
  async read() {
    const brokers = await brokerIds();
    const before = new Map(this.rows.map((entry) => [entry.groupId, entry]));
    for (const known of this.#lists.keys()) if (!brokers.includes(known)) this.#lists.delete(known);
    let loading = Promise.resolve(); // A node runs only a few tasks at once.
    /** @type {Group[]} */
    const waiting = [];
    const load = () => this.#load(waiting.splice(0));
    return brokers.flatMap((broker) => {
      const listed = listGroups(broker).then((found) => {
        for (const entry of found) {
          const { positions, members, lag } = before.get(entry.groupId) ?? entry;
          waiting.push(Object.assign(entry, { positions, members, lag, describe: this.topic !== undefined }));
        }
        this.#lists.set(broker, found);
      }, (error) => {
        this.#lists.delete(broker);
        throw error;
      });
      return [listed, listed.then(() => (loading = loading.then(load, load)))];
    });
  }

  /** @param {Page} page @param {Column<Group>[]} columns @param {string} emptyText */
  watch(page, columns, emptyText) {
    const pauseMs = () => (sum(this.rows.map((g) => g.positions.length || 1)) > MANY_OFFSETS ? SLOW_PAUSE_MS : LIST_PAUSE_MS);
    return pollParts(page.root, tableView([], columns, emptyText, page), pauseMs, () => this.read(),
      () => this.rows.filter((g) => this.topic === undefined || g.positions.length));
  }
}

/** @param {Column<Group>[]} middle @returns {Column<Group>[]} */
const groupColumns = (...middle) => [
  ["Group", (g) => g.groupId, (g) => link("group", g.groupId)], ["Type", (g) => g.type],
  ["State", (g) => g.groupState, (g) => pill(g.groupState, TONES[g.groupState] ?? "warn")], ...middle,
  ["Lag", (g) => (g.lag?.neverCommitted ? g.lag.waiting : g.lag?.records ?? NaN), lagText], ["Lag in seconds", (g) => g.lag?.ageMs ?? NaN, ageText],
];

/** @param {Page} page */
export function groups(page) {
  heading(page, "Groups");
  return new GroupList().watch(page, groupColumns(
    ["Topics", (g) => [...new Set(g.positions.map((p) => p.topic))].join(", ")], ["Coordinator", (g) => g.coordinator, (g) => link("broker", g.coordinator)],
  ), "There are no groups that you may describe. A group appears when a consumer joins it.");
}

/** The groups with an assignment or a committed offset in the topic, and their lag in it. @param {Page} page @param {string} topic */
export const consumers = (page, topic) => new GroupList(topic).watch(page, groupColumns(
  ["Members", (g) => g.members.length], ["Partitions without a commit", (g) => g.lag?.uncommitted ?? NaN],
), "No group that you may describe reads this topic.");

/** @param {Message} member */
const assignmentText = (member) => groupBy(/** @type {Message[]} */ (member.assigned), (p) => p.topic)
  .map(([topic, list]) => `${topic}: ${list.map((p) => p.partitionIndex).join(", ")}`).join("; ") || "–";

/** What explains the lag, or is missing from it. @param {Group} entry */
const lagNotices = ({ lag, members, positions }) => [
  lag?.expired ? `Records that expired before the group read them: up to ${count(lag.expired)}, in ${positions.filter((p) => p.expired).map(nameOf).join(", ")}.` : "",
  members.some((m) => m.throttled) ? `A quota throttles ${members.filter((m) => m.throttled).map((m) => m.id).join(", ")}.` : "",
].filter(Boolean).map((text) => notice(text, "warn"));

/** @param {Message} reading @param {string[]} ids @returns {Mark[]} */
function memberMarks(reading, ids) {
  /** @param {string} lane @param {number} time @returns {Mark[]} */
  const beat = (lane, time) => (time >= 0 ? [{ lane, time, kind: "beat", what: "heartbeat" }] : []);
  return [...ids.flatMap((id, i) => beat(id, reading.contacts[i])), ...reading.events.flatMap((/** @type {Message} */ event) => {
    const truncated = event.member.length >= EVENT_ID_BYTES;
    const lane = (truncated && ids.find((id) => id.startsWith(event.member))) || event.member || "(group)";
    return [...beat(lane, event.contact), { lane, time: event.time, kind: event.removal ? "removal" : "change", what: event.what }];
  })];
}

/** @param {Page} page */
export async function group(page) {
  const id = page.query.get("id") ?? "";
  const [actions, summary] = [h("div", "toolbar"), h("div")];
  heading(page, id, actions);
  const entry = (await listGroups((await kafka("FindCoordinator", { key: id })).nodeId)).find((g) => g.groupId === id);
  if (!entry) throw new Error("There is no such group.");
  const tab = page.query.get("tab") ?? "Overview";
  const refused = await onGroup(id, entry.coordinator);
  const reserved = id === MIRROR_GROUP ? "This group holds the checkpoints of the mirror topics, which a failover needs." : "";
  actions.append(unless(reserved || refused("Read"), button("Reset offsets", () => resetDialog(entry))),
    unless(reserved || refused("Delete"), button("Delete offsets", () => deleteOffsetsDialog(entry), "danger")),
    unless(reserved || refused("Delete"), deleteButton("group", `The offsets of ${id} will be deleted. This cannot be undone.`, "delete", async () => {
      check((await kafka("DeleteGroups", { groupsNames: [id] }, entry.coordinator)).results[0]);
      go("#/groups");
    })));
  explainDisabled(page);
  page.root.append(tabs("group", id, ["Overview", "Settings"], tab));
  if (tab === "Settings") return configs(page, "Group", id, refused("AlterConfigs"));
  /** @type {Table<Message>} */
  const members = new Table([["Member", (m) => m.id], ["Instance", (m) => m.instance ?? "–"],
    ["Client", (m) => m.client], ["Host", (m) => m.host], ["Assignment", assignmentText]], "The group has no members.");
  /** @type {Table<Row>} */
  const positions = new Table([["Topic", (p) => nameOf(p), (p) => link("topic", p.topic)], ["Partition", (p) => p.partitionIndex],
    [entry.type === "share" ? "Start offset" : "Committed offset", (p) => known(p.committed), offsetLink], ["End offset", (p) => known(p.end)],
    ["Lag", (p) => known(p.lag)], ["Lag in seconds", (p) => known(p.ageMs), (p) => secondsText(p.ageMs)]], "The group has no offsets.");
  await poll(page.root.appendChild(h("div", "", summary)), 3000, async () => {
    entry.describe = true;
    const errors = await loadGroups([entry]);
    if (!entry.lag) throw new Error(errors);
    if (errors) incomplete(errors.split("\n")[0]);
    const uncommitted = entry.lag.neverCommitted ? 0 : entry.lag.uncommitted;
    const lag = h("span", "", lagText(entry), uncommitted && !reserved ? h("small", "muted", `not counting ${count(uncommitted)} without a commit`) : "");
    summary.replaceChildren(tiles({ State: entry.groupState, Type: entry.type, Members: entry.members.length, "Total lag": lag,
      "Lag in seconds": ageText(entry), Coordinator: `Broker ${entry.coordinator}` }), ...lagNotices(entry));
    members.show(entry.members);
    positions.show(entry.positions);
  });
  page.root.append(card("Members", members.element), card("Offsets", positions.element));
  return timeline(page.root, "Member", async () => {
    const ids = members.rows.map((m) => m.id);
    const reading = await call("group-timeline", { group: id, ids, broker: entry.coordinator });
    if (reading.events) return { now: reading.now, marks: memberMarks(reading, ids) };
    return `The coordinator, broker ${entry.coordinator}, does not report heartbeats. It runs Apache Kafka.`;
  });
}
