// Kafka requests through the node. Messages have the JSON form that `dohle wire` prints.
import { denial, errorText, parseResponse } from "./refusals.js";

export { errorNames, isDenied } from "./refusals.js";

/** @typedef {Record<string, any>} Message */
/** @typedef {{topic: string, partitionIndex: number, leaderId: number, replicaNodes: number[], isrNodes: number[],
 *   state?: string}} Partition `state` is set by replication(). */
/** @typedef {{name: string, errorCode: number, isInternal: boolean, isCopy?: boolean, topicAuthorizedOperations?: number,
 *   partitions: Partition[]}} Topic */
/** @typedef {{clusterId: string, brokers: Message[], topics: Topic[]}} Metadata */

export const LATEST = -1;
export const EARLIEST = -2;
export const TIMEOUT_MS = 10000;
const ANY_BROKER = -1;
const CHUNK = 2500;
const VERSIONS = {
  Metadata: 12, DescribeCluster: 1, DescribeQuorum: 2, DescribeLogDirs: 4, DescribeConfigs: 4, IncrementalAlterConfigs: 1,
  CreateTopics: 7, DeleteTopics: 5, ListOffsets: 7, Produce: 9, FindCoordinator: 3, ListGroups: 5,
  DeleteGroups: 2, ListTransactions: 0, DescribeTransactions: 0, DescribeAcls: 3, CreateAcls: 3, DeleteAcls: 3,
  DeleteRecords: 2, OffsetCommit: 8, OffsetDelete: 0, AlterShareGroupOffsets: 0, DeleteShareGroupOffsets: 0,
  DescribeGroups: 5, DescribeClientQuotas: 1, AlterClientQuotas: 1, InitProducerId: 4,
};
/** @typedef {keyof typeof VERSIONS} Api */

/** The key of the session token in localStorage. Several clusters can share a host, each under its own path. */
export const SESSION = `authorization${new URL(".", location.href).pathname.slice(0, -1)}`;

/** @param {number} ms */
export const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

/** A load balancer may choose another node for the next attempt. @param {Response} response @param {string} name @param {Message} input */
function mayRepeat({ status, headers }, name, input) {
  // Such a call has changed nothing, so a write can be repeated too.
  if (status === 429 || headers.get("Retry-After") === "0") return true;
  const fromProxy = [502, 503].includes(status) && !headers.has("Cross-Origin-Resource-Policy");
  return fromProxy && !input.execute && !input.change && (name !== "kafka" || /^(Metadata|List|Find)|Describe/.test(input.api));
}

/** A late response must not end a newer login. @param {string} authorization */
function endSession(authorization) {
  if ((localStorage.getItem(SESSION) ?? "") !== authorization) return;
  localStorage.removeItem(SESSION);
  dispatchEvent(new Event("refresh"));
}

/** @param {string} name @param {Message} input @returns {Promise<Message>} */
export async function call(name, input = {}) {
  const authorization = localStorage.getItem(SESSION) ?? "";
  for (let attempt = 1; ; attempt++) {
    const response = await fetch(`console/api/${name}`, { method: "POST", headers: { authorization }, body: JSON.stringify(input) })
      .catch(() => Promise.reject(new Error("The node is not reachable.")));
    if (response.ok) return parseResponse(await response.text(), input.api ?? input.name ?? name);
    const repeat = attempt < 20 && mayRepeat(response, name, input);
    if (response.status === 401 ? name !== "login" : response.status === 421 && name === "status" && !repeat) endSession(authorization);
    if (!repeat) throw new Error((await response.text()).trim());
    await sleep(25 * attempt);
  }
}

/** Runs the code of a command on the node. `errors` has what the command would print to standard error. @param {string} name @param {Message} input */
export async function task(name, input = {}) {
  /** @param {string} text */
  const plain = (text) => denial(text, name) ?? text.replaceAll(/^(dohle console|warning): /gm, "").replaceAll(/^hint: /gm, "Hint: ").trim();
  const { result, errors } = await call("task", { name, ...input }).catch((error) => Promise.reject(new Error(plain(error.message))));
  return { result, errors: plain(errors) };
}

/** Throws if the entry has an error code. @template {Message} T @param {T} entry @returns {T} */
export function check(entry) {
  if (entry.errorCode) throw new Error(errorText(entry));
  return entry;
}

/** @param {Api} api @param {Message} request @returns {Promise<Message>} */
export async function kafka(api, request = {}, broker = ANY_BROKER, version = VERSIONS[api]) {
  return check((await call("kafka", { api, version, broker, request: JSON.stringify(request) })).body);
}

/** @template T, K @param {T[]} items @param {(item: T) => K} keyOf @returns {[K, T[]][]} */
export function groupBy(items, keyOf) {
  const groups = new Map();
  for (const item of items) {
    const key = keyOf(item);
    if (!groups.has(key)) groups.set(key, []);
    groups.get(key).push(item);
  }
  return [...groups];
}

/** An unknown figure is NaN, and so is any sum that includes one. @param {number[]} numbers */
export const sum = (numbers) => numbers.reduce((a, b) => a + b, 0);

/** Shows a warning on the page, until a poll() no longer repeats it. @param {string} message */
export const incomplete = (message) => dispatchEvent(new ErrorEvent("incomplete", { message }));

/** Joins the lists of several brokers. A failure becomes a warning on the page. @template T @param {Promise<T[]>[]} lists */
export async function gather(lists, warn = incomplete) {
  return (await Promise.allSettled(lists)).flatMap((result) => {
    if (result.status === "fulfilled") return result.value;
    warn(result.reason.message);
    return [];
  });
}

/** @param {string[]} [names] All topics if omitted. */
export async function metadata(names) {
  const request = { topics: names?.map((name) => ({ name })) ?? null, allowAutoTopicCreation: false, includeTopicAuthorizedOperations: Boolean(names) };
  const cluster = /** @type {Metadata} */ (await kafka("Metadata", request));
  for (const topic of cluster.topics) {
    topic.partitions.sort((a, b) => a.partitionIndex - b.partitionIndex);
    for (const partition of topic.partitions) partition.topic = topic.name;
  }
  return cluster;
}

/** @returns {Promise<number[]>} */
export const brokerIds = async () => (await metadata([])).brokers.map((broker) => broker.nodeId);

/** Splits each group to keep requests small. @template K, T @param {[K, T[]][]} groups @returns {[K, T[]][]} */
const chunked = (groups) => groups.flatMap(([key, items]) => Array.from({ length: Math.ceil(items.length / CHUNK) },
  (_, i) => /** @type {[K, T[]]} */ ([key, items.slice(i * CHUNK, (i + 1) * CHUNK)])));

/** Omits partitions without a leader. @param {Partition[]} partitions */
export const byLeader = (partitions) => chunked(groupBy(partitions.filter((p) => p.leaderId >= 0), (p) => p.leaderId));

/** The partitions of a response's topics, each with its `topic`. @param {Message[]} topics @returns {Message[]} */
export const flatten = (topics) => topics.flatMap((topic) =>
  topic.partitions.map((/** @type {Message} */ p) => Object.assign(p, { topic: topic.name ?? topic.topicName })));

/** @param {Partition[]} partitions @param {number} timestamp @returns {Promise<(partition: Message) => number>} NaN if unknown. */
export async function offsets(partitions, timestamp, isolationLevel = 0, warn = incomplete) {
  /** A broker gets one chunk at a time, so that other clients do not queue behind all of them. @type {Map<number, Promise<Message>>} */
  const last = new Map();
  const found = await gather(byLeader(partitions).map(async ([leader, led]) => {
    const topics = groupBy(led, (p) => p.topic).map(([name, list]) =>
      ({ name, partitions: list.map(({ partitionIndex }) => ({ partitionIndex, timestamp })) }));
    const response = Promise.resolve(last.get(leader)).then(() => kafka("ListOffsets", { replicaId: -1, isolationLevel, topics }, leader));
    last.set(leader, response);
    return /** @type {Message[]} */ ((await response).topics);
  }), warn);
  /** @type {Map<string, number[]>} */
  const index = new Map();
  for (const topic of found) {
    const known = index.get(topic.name) ?? [];
    for (const p of topic.partitions) if (!p.errorCode) known[p.partitionIndex] = p.offset;
    index.set(topic.name, known);
  }
  return (p) => index.get(p.topic)?.[p.partitionIndex] ?? NaN;
}

/** @param {string} base64 */
export const bytesOf = (base64) => Uint8Array.from(atob(base64), (c) => c.charCodeAt(0));

/** Brokers learn of a change shortly after the controller confirms it. Waits up to 2 s for that. @param {() => Promise<boolean>} visible */
export async function propagated(visible) {
  for (let attempt = 0; attempt < 20 && !(await visible().catch(() => true)); attempt++) await sleep(100);
}
