// Classic, consumer, share and streams groups.
import { LATEST, brokerIds, bytesOf, call, check, chunked, flatten, gather, groupBy, kafka, metadata, offsets, sum } from "./api.js";
import { timeline } from "./charts.js";
import { Table, card, deleteButton, go, h, heading, link, pill, poll, table, tiles } from "./ui.js";
/** @import {Api, Message} from "./api.js" */
/** @import {Page} from "./ui.js" */
/** @import {Mark} from "./charts.js" */
/** @typedef {{groupId: string, groupState: string, type: string, coordinator: number, partitions: Message[]}} Group */

const EVENT_ID_BYTES = 94; // GROUP_EVENT_ID_BYTES of the server.
/** @type {Record<string, Api>} */
const DESCRIBE = { consumer: "ConsumerGroupDescribe", share: "ShareGroupDescribe", streams: "StreamsGroupDescribe" };
/** @type {Record<string, string>} */
const TONES = { Stable: "good", Empty: "", Dead: "bad" };

/** @param {number} coordinator @returns {Promise<Group[]>} */
const listGroups = async (coordinator) => (await kafka("ListGroups", {}, coordinator)).groups
  .map((/** @type {Message} */ entry) => ({ ...entry, type: entry.groupType.toLowerCase(), coordinator, partitions: [] }));

/** Sets the `partitions` of each group, with offset, end and lag. @param {Group[]} list */
async function loadLag(list) {
  const results = await gather(chunked(groupBy(list, (g) => `${g.coordinator} ${g.type === "share"}`)).map(async ([, batch]) => {
    const api = batch[0].type === "share" ? "DescribeShareGroupOffsets" : "OffsetFetch";
    const request = { groups: batch.map(({ groupId }) => ({ groupId, topics: null })) };
    return /** @type {Message[]} */ ((await kafka(api, request, batch[0].coordinator)).groups);
  }));
  const byGroup = new Map(results.map((result) => [result.groupId, flatten(result.topics)]));
  const all = [...byGroup.values()].flat();
  const cluster = await metadata([...new Set(all.map((p) => p.topic))]);
  const end = await offsets(cluster.topics.flatMap((topic) => topic.partitions), LATEST);
  for (const p of all) {
    const offset = p.committedOffset ?? p.startOffset;
    p.offset = offset < 0 || p.errorCode ? NaN : offset;
    p.end = end(p);
    p.lag = p.lag < 0 || p.errorCode ? NaN : p.lag ?? Math.max(0, p.end - p.offset);
  }
  for (const entry of list) entry.partitions = byGroup.get(entry.groupId) ?? [];
}

/** Over the partitions that have an offset. @param {Group} entry */
function lagOf(entry) {
  const lags = entry.partitions.filter((p) => p.offset >= 0).map((p) => p.lag);
  return lags.length ? sum(lags) : NaN;
}

/** @param {Page} page */
export async function groups(page) {
  heading(page, "Groups");
  const list = await gather((await brokerIds()).map(listGroups));
  await loadLag(list);
  page.root.append(card("", table(list, [
    ["Group", (g) => g.groupId, (g) => link("group", g.groupId)], ["Type", (g) => g.type],
    ["State", (g) => g.groupState, (g) => pill(g.groupState, TONES[g.groupState] ?? "warn")],
    ["Topics", (g) => [...new Set(g.partitions.map((p) => p.topic))].join(", ")],
    ["Coordinator", (g) => g.coordinator, (g) => link("broker", g.coordinator)], ["Lag", lagOf],
  ], "There are no groups that you may describe. A group appears when a consumer joins it.", page)));
}

/** Reads a ConsumerProtocolAssignment. Its bytes come from a client, so they may be anything. @param {Uint8Array} bytes */
function classicAssignment(bytes) {
  const view = new DataView(bytes.buffer);
  const topics = [];
  try {
    for (let left = view.getInt32(2), at = 6; left > 0; left--) {
      const end = at + 2 + view.getUint16(at);
      const topic = { topicName: new TextDecoder().decode(bytes.subarray(at + 2, end)), partitions: /** @type {number[]} */ ([]) };
      for (at = end + 4; topic.partitions.length < view.getInt32(end); at += 4) topic.partitions.push(view.getInt32(at));
      topics.push(topic);
    }
  } catch {
    return [];
  }
  return topics;
}

/** @param {Message} member @param {string} [protocolType] */
function assignmentOf(member, protocolType) {
  /** @type {Message[]} */
  const parts = protocolType === "consumer" ? classicAssignment(bytesOf(member.memberAssignment))
    : member.assignment?.topicPartitions ?? member.assignment?.activeTasks ?? [];
  return parts.map((part) => `${part.topicName ?? `subtopology ${part.subtopologyId}`}: ${part.partitions.join(", ")}`).join("; ") || "–";
}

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
  const [actions, summary] = [h("div"), h("div")];
  const findCoordinator = async () => (await kafka("FindCoordinator", { key: id })).nodeId;
  heading(page, id, actions);
  const entry = (await listGroups(await findCoordinator())).find((g) => g.groupId === id);
  if (!entry) throw new Error("There is no such group.");
  actions.append(deleteButton("group", `The offsets of ${id} will be deleted. This cannot be undone.`, "delete", async () => {
    check((await kafka("DeleteGroups", { groupsNames: [id] }, entry.coordinator)).results[0]);
    go("#/groups");
  }));
  /** @type {Table<Message>} */
  const members = new Table([["Member", (m) => m.memberId], ["Instance", (m) => m.instanceId ?? m.groupInstanceId ?? "–"],
    ["Client", (m) => m.clientId], ["Host", (m) => m.clientHost], ["Assignment", (m) => m.assigned]], "The group has no members.");
  /** @type {Table<Message>} */
  const positions = new Table([["Topic", (p) => `${p.topic} ${p.partitionIndex}`, (p) => link("topic", p.topic)], ["Partition", (p) => p.partitionIndex],
    [entry.type === "share" ? "Start offset" : "Committed offset", (p) => p.offset], ["End offset", (p) => p.end], ["Lag", (p) => p.lag]], "The group has no offsets.");
  await poll(page.root.appendChild(h("div", "", summary)), 3000, async () => {
    entry.coordinator = await findCoordinator();
    const api = DESCRIBE[entry.type];
    const [response] = await Promise.all([kafka(api ?? "DescribeGroups", { [api ? "groupIds" : "groups"]: [id] }, entry.coordinator), loadLag([entry])]);
    const described = check(response.groups[0]);
    summary.replaceChildren(tiles({ State: described.groupState, Type: entry.type, Members: described.members.length, Lag: lagOf(entry), Coordinator: `Broker ${entry.coordinator}` }));
    members.show(described.members.map((/** @type {Message} */ m) => ({ ...m, assigned: assignmentOf(m, described.protocolType) })));
    positions.show(entry.partitions);
  });
  page.root.append(card("Members", members.element), card("Offsets", positions.element));
  await timeline(page.root, "Member", async () => {
    const ids = members.rows.map((m) => m.memberId);
    const reading = await call("group-timeline", { group: id, ids });
    if (reading.events) return { now: reading.now, marks: memberMarks(reading, ids) };
    return `The group's coordinator receives the heartbeats. Open this page on node ${entry.coordinator}.`;
  });
}
