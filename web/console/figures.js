// Replication state, lag and size. They are defined as in src/cli/tasks, and a test compares the two.
import { LATEST, TIMEOUT_MS, brokerIds, bytesOf, chunked, flatten, gather, groupBy, isDenied, kafka, metadata, offsets, sleep, sum } from "./api.js";
/** @import {Api, Message, Partition, Topic} from "./api.js" */
/** @typedef {{topic: string, partitionIndex: number, offset: number, end: number, lag: number, errorCode?: number}} Position NaN is unknown. */
/**
 * `positions` is null if the offsets could not be read. `members` and `assigned` are empty until the group is described.
 * @typedef {{groupId: string, groupState: string, type: string, coordinator: number, positions: Position[] | null,
 *   members: Message[], assigned: Message[]}} Group
 */
/** @typedef {{remoteBytes: number, lagBytes: number, failing: boolean, copyProblem: string, deleteProblem: string}} Remote NaN is unknown. */

const REASSIGNMENTS_MS = 3000;
const REMOTE_TAG = 10003; // src/core/tier/remote_report.h has its format.
/** @type {Record<string, Api>} */
const DESCRIBE = { consumer: "ConsumerGroupDescribe", share: "ShareGroupDescribe", streams: "StreamsGroupDescribe" };

/** @param {Message} partition */
export const nameOf = (partition) => `${partition.topic}-${partition.partitionIndex}`;

/** An offline replica can stay in the ISR of an idle partition. @param {Partition} p */
const outOfSync = (p) => p.replicaNodes.length - p.isrNodes.filter((id) => !p.offlineReplicas.includes(id)).length;

/** The request in flight, which is slow without a quorum; or a denied one, which would fill the audit log if repeated. @type {Promise<Message[]> | null} */
let reassignments = null;
addEventListener("refresh", () => { reassignments = null; });

/** Like metadata(), and sets `adding` where a reassignment explains replicas that are out of sync. @param {string[]} [names] */
export async function replication(names) {
  const cluster = await metadata(names);
  const behind = cluster.topics.flatMap((topic) => topic.partitions).filter((p) => p.leaderId >= 0 && outOfSync(p) > 0);
  if (!behind.length) return cluster;
  reassignments ??= kafka("ListPartitionReassignments", { timeoutMs: TIMEOUT_MS, topics: null }).then((response) => {
    reassignments = null;
    return flatten(response.topics);
  }, (error) => {
    if (!isDenied(error)) reassignments = null;
    return [];
  });
  const listed = await Promise.race([reassignments, sleep(REASSIGNMENTS_MS).then(() => [])]);
  const adding = new Map(listed.map((p) => [nameOf(p), p.addingReplicas.length]));
  for (const p of behind) p.adding = adding.get(nameOf(p));
  return cluster;
}

/** @param {Partition[]} partitions From replication(). */
export function healthOf(partitions) {
  if (partitions.some((p) => p.leaderId < 0)) return "Offline";
  return partitions.some((p) => outOfSync(p) > (p.adding ?? 0)) ? "Under-replicated" : "In sync";
}

/** @param {Message} [replica] Of DescribeLogDirs. @returns {Remote | null} */
function remoteReport(replica) {
  const data = replica?._unknownTaggedFields?.find((/** @type {Message} */ field) => field.tag === REMOTE_TAG)?.data;
  if (!data) return null;
  const bytes = bytesOf(data);
  const view = new DataView(bytes.buffer);
  /** @param {number} at */
  const number = (at) => (bytes[16] & 1 ? Number(view.getBigInt64(at)) : NaN);
  /** @param {number} at */
  const text = (at) => new TextDecoder().decode(bytes.subarray(at + 2, at + 2 + view.getInt16(at)));
  return { remoteBytes: number(0), lagBytes: number(8), failing: Boolean(bytes[16] & 2), copyProblem: text(17), deleteProblem: text(19 + view.getInt16(17)) };
}

/** Bytes on the leader and on all replicas, for each partition; NaN if a replica is missing. @param {Topic} topic */
export async function sizes(topic) {
  const topics = [{ topic: topic.name, partitions: topic.partitions.map((p) => p.partitionIndex) }];
  const holders = (await brokerIds()).filter((id) => topic.partitions.some((p) => p.replicaNodes.includes(id)));
  const replicas = new Map(groupBy(await gather(holders.map(async (broker) => {
    /** @type {Message[]} */
    const directories = (await kafka("DescribeLogDirs", { topics, _unknownTaggedFields: [{ tag: REMOTE_TAG, data: "" }] }, broker)).results;
    return directories.flatMap((directory) => flatten(directory.topics)).map((replica) => Object.assign(replica, { broker }));
  })), nameOf));
  /** @param {Partition} p */
  const current = (p) => replicas.get(nameOf(p))?.filter((replica) => !replica.isFutureKey) ?? [];
  /** @param {Partition} p */
  const onLeader = (p) => current(p).find((replica) => replica.broker === p.leaderId);
  return {
    /** @param {Partition} p @returns {number} */
    leader: (p) => onLeader(p)?.partitionSize ?? NaN,
    /** Null unless the leader reports tiered storage. @param {Partition} p */
    remote: (p) => remoteReport(onLeader(p)),
    /** @param {Partition} p */
    total: (p) => (current(p).length < p.replicaNodes.length ? NaN : sum(replicas.get(nameOf(p))?.map((replica) => replica.partitionSize) ?? [])),
  };
}

/** @param {number} coordinator @returns {Promise<Group[]>} */
export const listGroups = async (coordinator) => (await kafka("ListGroups", {}, coordinator)).groups
  .map((/** @type {Message} */ entry) => ({ ...entry, type: entry.groupType.toLowerCase(), coordinator, positions: null, members: [], assigned: [] }));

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

/** Topics or subtopologies, each with `partitions`. @param {Message} member @param {Message} group @returns {Message[]} */
const assignmentOf = (member, group) => (group.protocolType === "consumer" ? classicAssignment(bytesOf(member.memberAssignment))
  : member.assignment?.topicPartitions ?? member.assignment?.activeTasks ?? []);

/** @param {Message} part Of an assignment. @param {Message} group @returns {string[]} */
function topicsOf(part, group) {
  if (part.topicName !== undefined) return [part.topicName];
  const subtopology = group.topology?.subtopologies?.find((/** @type {Message} */ entry) => entry.subtopologyId === part.subtopologyId);
  return subtopology ? [...subtopology.sourceTopics, ...subtopology.repartitionSourceTopics.map((/** @type {Message} */ t) => t.name)] : [];
}

/** Sets the state, members and assignment. Returns the responses, which may have errors. @param {Group[]} batch Of one type and coordinator. */
export async function describeGroups(batch) {
  const api = DESCRIBE[batch[0].type];
  const byId = new Map(batch.map((entry) => [entry.groupId, entry]));
  /** @type {Message[]} */
  const responses = (await kafka(api ?? "DescribeGroups", { [api ? "groupIds" : "groups"]: [...byId.keys()] }, batch[0].coordinator)).groups;
  for (const described of responses) {
    const entry = byId.get(described.groupId);
    if (!entry || described.errorCode) continue;
    entry.groupState = described.groupState;
    entry.members = described.members.map((/** @type {Message} */ member) => ({ ...member, parts: assignmentOf(member, described) }));
    entry.assigned = entry.members.flatMap((member) => member.parts).flatMap((part) => topicsOf(part, described)
      .flatMap((topic) => part.partitions.map((/** @type {number} */ partitionIndex) => ({ topic, partitionIndex }))));
  }
  return responses;
}

/** @param {Message} p A committed or assigned partition. @param {number} end @param {boolean} share @returns {Position} */
function positionOf(p, end, share) {
  /** @param {number | undefined} value */
  const known = (value = -1) => (value < 0 || p.errorCode ? NaN : value);
  const offset = known(p.committedOffset ?? p.startOffset);
  // A share group acknowledges in any order, so its coordinator computes the lag.
  const lag = share ? known(p.lag) : Math.max(0, end - offset);
  return { topic: p.topic, partitionIndex: p.partitionIndex, errorCode: p.errorCode, offset, end, lag };
}

/** Sets the `positions` of each group: its committed and assigned partitions. @param {Group[]} list @param {string} [only] A topic. */
export async function loadPositions(list, only) {
  const results = await gather(chunked(groupBy(list, (g) => `${g.coordinator} ${g.type === "share"}`)).map(async ([, batch]) => {
    const api = batch[0].type === "share" ? "DescribeShareGroupOffsets" : "OffsetFetch";
    const request = { groups: batch.map(({ groupId }) => ({ groupId, topics: null })) };
    return /** @type {Message[]} */ ((await kafka(api, request, batch[0].coordinator)).groups);
  }));
  const committed = new Map(results.filter((result) => !result.errorCode).map((result) => [result.groupId, flatten(result.topics)]));
  const rows = list.map((entry) => [...entry.assigned, ...committed.get(entry.groupId) ?? []].filter((p) => !only || p.topic === only));
  // A classic member can assign itself any topic name.
  const cluster = await metadata([...new Set(rows.flat().map((p) => p.topic))].filter((name) => /^[\w.-]{1,249}$/.test(name)));
  const partitions = cluster.topics.flatMap((topic) => topic.partitions);
  const [end, existing] = [await offsets(partitions, LATEST), new Set(partitions.map(nameOf))];
  list.forEach((entry, i) => {
    const unique = [...new Map(rows[i].map((p) => [nameOf(p), p])).values()].filter((p) => existing.has(nameOf(p)));
    entry.positions = committed.has(entry.groupId) ? unique.map((p) => positionOf(p, end(p), entry.type === "share")) : null;
  });
}

/** Partitions without a committed offset have no lag. `unknown` counts those whose lag could not be read. @param {Group} entry */
export function totalLag({ positions }) {
  const missing = (positions ?? []).filter((p) => Number.isNaN(p.lag));
  const unknown = missing.filter((p) => p.offset >= 0 || p.errorCode).length;
  return { records: positions ? sum(positions.map((p) => p.lag || 0)) : NaN, unknown, uncommitted: missing.length - unknown };
}
