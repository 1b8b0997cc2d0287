// The checks of `dohle cluster health` that Metadata cannot answer: disks, the quorum, and whether leaders commit.
import { LATEST, byLeader, bytesOf, errorNames, flatten, groupBy, isDenied, kafka, sleep } from "./api.js";
/** @import {Message, Partition} from "./api.js" */

/** @typedef {{text: string, writesFail: boolean}} Problem */
/** @typedef {{path: string, state: string, tone: string, hasReplicas: boolean, measured: boolean}} Disk */

const REPORT_TAG = 10000; // src/core/disk/disk_report.h has its format.
const CONDITIONS = ["healthy", "slow", "full", "hung"];
const STALLED_MS = 2000;
const NO_SPACE_BYTES = 65536;
const RESPONSE_MS = 5000;
const OBSERVE_MS = 3000;
const POLL_MS = 300;
const OFFSET_NOT_AVAILABLE = 78;

/** @template T @param {Promise<T>} response */
const inTime = (response) => Promise.race([response, sleep(RESPONSE_MS).then(() => Promise.reject(new Error("The request timed out.")))]);

/** Takes samples until one is good enough or the time is up. @template T @param {() => Promise<T>} take @param {(sample: T) => boolean} good */
async function observe(take, good) {
  const until = performance.now() + OBSERVE_MS;
  for (;; await sleep(POLL_MS)) {
    const last = performance.now() >= until;
    const sample = await inTime(take());
    if (last || good(sample)) return sample;
  }
}

/** @param {number} condition @param {number} symptom @param {number} latencyMs @returns {[string, string]} */
function stateOf(condition, symptom, latencyMs) {
  if (symptom) return [CONDITIONS[symptom], CONDITIONS[symptom] === "slow" ? "warn" : "bad"];
  if (condition) return [`recovering after being ${CONDITIONS[condition]}`, "warn"];
  return latencyMs >= STALLED_MS ? ["hung or slow", "bad"] : ["online", "good"];
}

/** @param {Message} response @returns {Disk[]} */
function reportedDisks(response) {
  const bytes = bytesOf(response._unknownTaggedFields?.find((/** @type {Message} */ field) => field.tag === REPORT_TAG)?.data ?? "");
  const view = new DataView(bytes.buffer);
  const disks = [];
  for (let at = 0; at < bytes.length; at += 25 + view.getInt16(at + 23)) {
    const [condition, symptom, flags] = bytes.subarray(at + 16);
    const latencyMs = view.getInt32(at + 19);
    const [state, tone] = stateOf(condition, symptom, latencyMs);
    const path = new TextDecoder().decode(bytes.subarray(at + 25, at + 25 + view.getInt16(at + 23)));
    disks.push({ path, state, tone, hasReplicas: Boolean(flags & 1), measured: latencyMs >= 0 || condition > 0 || !(flags & 1) });
  }
  return disks;
}

/** A broker's directories, each with its DescribeLogDirs result if it has one. @param {number} broker @param {[] | null} topics */
export async function loadDisks(broker, topics) {
  const response = await kafka("DescribeLogDirs", { topics, _unknownTaggedFields: [{ tag: REPORT_TAG, data: "" }] }, broker);
  /** @type {Map<string, Disk & Message>} */
  const disks = new Map(reportedDisks(response).map((disk) => [disk.path, disk]));
  for (const result of response.results) {
    const disk = { path: result.logDir, state: "online", tone: "good", hasReplicas: true, measured: true, ...disks.get(result.logDir), ...result };
    if (result.totalBytes > 0 && result.usableBytes < NO_SPACE_BYTES && disk.tone !== "bad") Object.assign(disk, { state: "full", tone: "bad" });
    if (result.errorCode) Object.assign(disk, { state: "offline", tone: "bad", measured: true });
    disks.set(disk.path, disk);
  }
  return [...disks.values()];
}

/** @param {number} broker @returns {Promise<Problem[]>} */
async function diskProblems(broker) {
  const disks = await observe(() => loadDisks(broker, []), (all) => all.every((disk) => disk.measured));
  return disks.filter((disk) => disk.tone !== "good").map((disk) => ({ writesFail: disk.tone === "bad",
    text: `Node ${broker}: the ${disk.hasReplicas ? "log" : "metadata"} directory "${disk.path}" is ${disk.state}.` }));
}

/** A broker is told the log end offset, and a consumer the high watermark. @param {number} broker @param {Partition[]} led @returns {Promise<Problem[]>} */
async function leaderProblems(broker, led) {
  const topics = groupBy(led, (p) => p.topic).map(([name, list]) =>
    ({ name, partitions: list.map(({ partitionIndex }) => ({ partitionIndex, timestamp: LATEST })) }));
  /** @param {number} replicaId */
  const list = async (replicaId) => flatten((await kafka("ListOffsets", { replicaId, topics }, broker)).topics);
  /** @param {Message} p */
  const name = (p) => `${p.topic}-${p.partitionIndex}`;
  const ends = new Map((await inTime(list(broker))).map((p) => [name(p), p.offset]));
  /** @param {Message} p */
  const waits = (p) => p.errorCode === OFFSET_NOT_AVAILABLE || (!p.errorCode && p.offset < ends.get(name(p)));
  const sample = await observe(() => list(-1), (all) => !all.some(waits));
  return sample.filter((p) => p.errorCode || waits(p)).map((p) => ({ writesFail: true,
    text: waits(p) ? `${name(p)} is stalled: leader ${broker} does not commit its records.`
      : `${name(p)} is unavailable: its leader ${broker} returns ${errorNames[p.errorCode]}.` }));
}

/** @param {() => Promise<Message>} loadQuorum @param {number[]} brokers They report their own directories. @returns {Promise<Problem[]>} */
async function quorumProblems(loadQuorum, brokers) {
  const first = await inTime(loadQuorum());
  /** Timestamps are only compared for equality, because the leader's clock may have jumped. @param {Message} quorum @returns {Message[]} */
  const lagging = (quorum) => quorum.currentVoters.filter((/** @type {Message} */ now) => {
    const before = first.currentVoters.find((/** @type {Message} */ voter) => voter.replicaId === now.replicaId);
    const silent = now.logEndOffset === before?.logEndOffset && now.lastFetchTimestamp === before?.lastFetchTimestamp;
    return now.replicaId !== quorum.leaderId && (silent || now.logEndOffset < first.highWatermark);
  });
  const quorum = await observe(loadQuorum, (sample) => !lagging(sample).length);
  const sick = [...(quorum.errorMessage ?? "").matchAll(/^node ((\d+):.*)$/gm)].filter((line) => !brokers.includes(Number(line[2])));
  return [...sick.map((line) => ({ text: `Node ${line[1]}.`, writesFail: false })),
    ...lagging(quorum).map((voter) => ({ text: `Controller ${voter.replicaId} is not in sync with the quorum leader.`, writesFail: false }))];
}

/** Returns the check of one page. It stops asking for what the user may not describe, which would fill the audit log. @param {() => Promise<Message>} loadQuorum */
export function healthCheck(loadQuorum) {
  let denied = false;
  /** @param {Promise<Problem[]>} check @param {string} subject */
  const settle = (check, subject) => check.catch((error) => {
    denied ||= isDenied(error);
    return isDenied(error) ? [] : [{ text: `${subject}: ${error.message}`, writesFail: true }];
  });
  /** @param {number[]} brokers The unfenced ones. @param {Partition[]} partitions @returns {Promise<Problem[]>} */
  return async (brokers, partitions) => {
    const led = byLeader(partitions);
    const ofCluster = denied ? [] : [...brokers.map((id) => settle(diskProblems(id), `Broker ${id} does not respond`)),
      settle(quorumProblems(loadQuorum, brokers), "The quorum has no leader that responds")];
    /** One chunk at a time. @param {number} id */
    const ofLeader = async (id) => {
      const problems = [];
      for (const [leader, chunk] of led) if (leader === id) problems.push(...await leaderProblems(id, chunk));
      return problems;
    };
    const all = (await Promise.all([...ofCluster, ...brokers.map((id) => settle(ofLeader(id), `Broker ${id} does not respond`))])).flat();
    return [...new Map(all.map((problem) => [problem.text, problem])).values()];
  };
}
