// Replication state and lag, which the node computes with the code of the commands, and sizes.
import { brokerIds, flatten, gather, groupBy, isDenied, kafka, sum, task } from "./api.js";
/** @import {Message, Partition, Topic} from "./api.js" */
/**
 * @typedef {Partition & {errorCode: number, committed: number, start: number, end: number, target: number, lag: number, expired: number,
 *   ageMs: number}} Row -1 is unknown.
 */
/**
 * `lag` is missing if the offsets could not be read. `members` is empty unless `describe` is set.
 * @typedef {{groupId: string, groupState: string, type: string, coordinator: number, describe?: boolean, positions: Row[], members: Message[],
 *   lag?: {records: number | null, unknown: number, uncommitted: number, waiting: number, neverCommitted: boolean, expired: number,
 *     ageMs: number | null, unknownAges: number}}} Group
 */
/** @typedef {{remoteBytes: number, lagBytes: number, failing: boolean, copyProblem: string, deleteProblem: string}} Remote NaN is unknown. */

const GROUPS_PER_CALL = 1000;

/** @param {Message} partition */
export const nameOf = (partition) => `${partition.topic}-${partition.partitionIndex}`;

/** Whether the user may not list reassignments. Asking again would fill the audit log. */
let denied = false;
/** The same for sizes: the refusal. @type {Error | undefined} */
let sizesDenied;
for (const name of ["hashchange", "refresh"]) addEventListener(name, () => { [denied, sizesDenied] = [false, undefined]; });

/** Topics with the `state` of each partition. @param {string} [topic] All if omitted. @returns {Promise<{clusterId: string, topics: Topic[]}>} */
export async function replication(topic) {
  const { result } = await task("topics", { topic, denied });
  denied ||= result.denied;
  return result;
}

/** The worst state. @param {Partition[]} partitions From replication(). */
export const healthOf = (partitions) => ["Offline", "Under-replicated"].find((state) => partitions.some((p) => p.state === state)) ?? "In sync";

/** @param {Message} [replica] Of DescribeLogDirs. @returns {Remote | null} */
function remoteReport(replica) {
  const report = replica?._unknownTaggedFields?.find((/** @type {Message} */ field) => field.name === "RemoteReport")?.value;
  if (!report) return null;
  return report.loaded ? report : { ...report, remoteBytes: NaN, lagBytes: NaN };
}

/** Bytes on the leader and on all replicas, for each partition; NaN if a replica is missing. @param {Topic} topic */
export async function sizes(topic) {
  const topics = [{ topic: topic.name, partitions: topic.partitions.map((p) => p.partitionIndex) }];
  const holders = (await brokerIds()).filter((id) => topic.partitions.some((p) => p.replicaNodes.includes(id)));
  const replicas = new Map(groupBy(await gather(holders.map(async (broker) => {
    if (sizesDenied) throw sizesDenied;
    const response = kafka("DescribeLogDirs", { topics, _unknownTaggedFields: [{ name: "RemoteReportRequest", data: "" }] }, broker);
    response.catch((error) => { if (isDenied(error)) sizesDenied = error; });
    /** @type {Message[]} */
    const directories = (await response).results;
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
  .map((/** @type {Message} */ entry) => ({ ...entry, type: entry.groupType.toLowerCase(), coordinator, positions: [], members: [] }));

/** Sets the offsets and lag of each group, and returns the errors. @param {Group[]} list @param {string} [topic] All if omitted. */
export async function loadGroups(list, topic) {
  const errors = [];
  for (let at = 0; at < list.length; at += GROUPS_PER_CALL) {
    const batch = list.slice(at, at + GROUPS_PER_CALL);
    const loaded = await task("groups", { topic, groups: batch.map(({ groupId, type, coordinator, describe }) => ({ groupId, type, coordinator, describe })) });
    batch.forEach((entry, i) => Object.assign(entry, { lag: undefined }, loaded.result[i]));
    errors.push(loaded.errors);
  }
  return errors.join(" ").trim();
}
