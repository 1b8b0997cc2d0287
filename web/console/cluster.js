// The overview, the brokers and the quorum.
import { configs } from "./admin.js";
import { LATEST, call, check, flatten, isDenied, kafka, offsets, sleep, sum, task } from "./api.js";
import { ratePlot, timeline } from "./charts.js";
import { nameOf, replication } from "./figures.js";
import { partitionColumns } from "./topics.js";
import { Table, card, count, h, heading, link, notice, pill, poll, section, size, table, tiles, time } from "./ui.js";
/** @import {Message, Partition} from "./api.js" */
/** @import {Page} from "./ui.js" */
/** @import {Mark} from "./charts.js" */

const PROBLEMS_SHOWN = 5;
const QUORUM_WAIT_MS = 3000;
/** Problems that are shown in red. */
const SEVERE = /is (offline|hung|full|stalled|unavailable|not reachable)|does not respond|are rejected|could not check/;
/** @type {Record<string, string>} */
const REASONS = {
  "nothing was heard of it for a session": "no heartbeat within the session timeout",
  "it asked for it": "requested by the broker",
  "its shutdown was granted": "controlled shutdown",
  "for a reason of before this start": "before this controller became active",
};

async function loadCluster() {
  // Brokers before Kafka 4.0 cannot list fenced brokers.
  const [cluster, described] = await Promise.all([replication(),
    kafka("DescribeCluster", { includeFencedBrokers: true }, undefined, 2).catch(() => kafka("DescribeCluster"))]);
  const partitions = cluster.topics.flatMap((topic) => topic.partitions);
  /** @type {Message[]} */
  const nodes = described.brokers.map((/** @type {Message} */ node) => ({
    ...node,
    leaders: partitions.filter((p) => p.leaderId === node.brokerId).length,
    replicas: partitions.filter((p) => p.replicaNodes.includes(node.brokerId)).length,
  }));
  return { ...cluster, partitions, nodes };
}

/** @returns {Table<Message>} */
const brokerTable = () => new Table([
  ["Broker", (b) => b.brokerId, (b) => link("broker", b.brokerId)],
  ["State", (b) => String(b.isFenced), (b) => (b.isFenced ? pill("Fenced", "bad") : pill("Active", "good"))],
  ["Address", (b) => `${b.host}:${b.port}`], ["Rack", (b) => b.rack ?? "–"], ["Leaders", (b) => b.leaders], ["Replicas", (b) => b.replicas],
], "No broker is registered.");

/** @param {string} problem Of `dohle cluster health`. */
const toneOf = (problem) => (SEVERE.test(problem) ? "bad" : "warn");

/**
 * The checks take up to a few seconds, so the page does not wait for them. The controller is the quorum's leader; Metadata names any broker.
 * @param {HTMLElement} state @param {HTMLElement} alerts @param {Record<string, HTMLElement>} figures
 */
function watchHealth(state, alerts, figures) {
  let denied = false; // Each further attempt would add a line to the audit log.
  const list = alerts.appendChild(h("div"));
  state.append(pill("Checking"));
  /** Without Describe on the cluster, only the metadata is known. */
  const ofMetadata = async () => {
    const partitions = (await replication()).topics.flatMap((topic) => topic.partitions).filter((p) => p.state !== "In sync");
    const offline = partitions.filter((p) => p.state === "Offline").length;
    return { offline, underReplicated: partitions.length - offline, problems: partitions.map((p) => `${nameOf(p)} is ${p.state?.toLowerCase()}`) };
  };
  void poll(alerts, 5000, async () => {
    const quorum = denied ? null : await Promise.race([loadQuorum().catch((error) => void (denied = isDenied(error))), sleep(QUORUM_WAIT_MS)]);
    /** @type {{problems: string[], offline: number, underReplicated: number, setAsideBytes?: number}} */
    const { problems, offline, underReplicated, setAsideBytes } = await (denied ? ofMetadata() : task("health").then(({ result }) => result)).catch((error) => {
      state.replaceChildren();
      throw error;
    });
    figures.Controller.textContent = quorum ? `Node ${quorum.leaderId}` : "–";
    figures["Under-replicated"].textContent = count(underReplicated);
    figures.Offline.textContent = count(offline);
    state.replaceChildren(problems.length ? pill("Degraded", offline || problems.some((text) => SEVERE.test(text)) ? "bad" : "warn") : pill("Healthy", "good"));
    list.replaceChildren(...problems.slice(0, PROBLEMS_SHOWN).map((problem) => notice(problem, toneOf(problem))));
    if (problems.length > PROBLEMS_SHOWN) list.append(notice("There are more problems; run dohle cluster health.", "warn"));
    if (problems.some((text) => /is (offline|unavailable)/.test(text))) list.append(notice("Run dohle repair to see the ways out, and what each would lose.", "warn"));
    else if (setAsideBytes) list.append(notice("Records are set aside; run dohle repair to list them.", "warn"));
  });
}

/** @param {Page} page */
export async function overview(page) {
  const [state, alerts, summary, plots, nodes] = [h("span"), h("div"), h("div"), h("div", "columns"), brokerTable()];
  /** @type {Table<Partition>} */
  const problems = new Table([["Topic", (p) => p.topic, (p) => link("topic", p.topic)], ...partitionColumns], "");
  const attention = card("Partitions that need attention", problems.element);
  /** @type {Partition[]} */
  let watched = [];
  const clusterId = h("span", "muted");
  heading(page, "Overview", h("span", "toolbar", clusterId, state));
  attention.hidden = true;
  page.root.append(alerts, h("div", "", summary), plots, card("Brokers", nodes.element), attention);
  const figures = { Controller: h("span", "", "–"), "Under-replicated": h("span", "", "–"), Offline: h("span", "", "–") };
  watchHealth(state, alerts, figures);
  await poll(summary.parentElement ?? page.root, 5000, async () => {
    const cluster = await loadCluster();
    const unhealthy = cluster.partitions.filter((p) => p.state !== "In sync");
    clusterId.textContent = `Cluster ${cluster.clusterId}`;
    const active = cluster.nodes.filter((b) => !b.isFenced).length;
    summary.replaceChildren(tiles({ Brokers: `${active} of ${cluster.nodes.length}`, Topics: cluster.topics.length, Partitions: cluster.partitions.length, ...figures }));
    nodes.show(cluster.nodes);
    problems.show(unhealthy);
    attention.hidden = !unhealthy.length;
    watched = cluster.topics.filter((topic) => !topic.isInternal).flatMap((topic) => topic.partitions);
  });
  const intervalMs = watched.length > 1000 ? 5000 : 1000;
  /** @type {ReturnType<typeof offsets> | undefined} */
  let latest;
  let produced = 0;
  await Promise.all([
    ratePlot(plots, { title: "Records in the cluster", labels: ["Produced"], format: count, intervalMs }, async () => {
      const before = await latest;
      latest = offsets(watched, LATEST);
      if (!before) return [0]; // The first offsets are only a baseline, so the page is drawn without them.
      const end = await latest;
      produced += sum(watched.map((p) => Math.max(0, end(p) - before(p)) || 0));
      return [produced];
    }),
    ratePlot(plots, { title: `Listener traffic of node ${page.node}`, labels: ["Received", "Sent"], format: size, intervalMs }, async () => {
      const traffic = await call("traffic");
      return [traffic.received, traffic.sent];
    }),
  ]);
}

/** @returns {Promise<Message>} */
async function loadQuorum() {
  const response = await kafka("DescribeQuorum", { topics: [{ topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] }] });
  return check(response.topics[0].partitions[0]);
}

/** @param {Page} page */
function quorumCard(page) {
  /** @type {Table<Message>} */
  const replicas = new Table([["Node", (r) => String(r.replicaId)], ["Role", (r) => r.role], ["Log end offset", (r) => r.logEndOffset],
    ["Lag", (r) => r.lag], ["Last fetch", (r) => r.lastFetchTimestamp, (r) => time(r.lastFetchTimestamp)]], "The quorum has no members.");
  return poll(page.root.appendChild(card("Metadata quorum", replicas.element)), 5000, async () => {
    const quorum = await loadQuorum();
    /** @param {Message} replica */
    const role = (replica) => {
      if (quorum.observers.includes(replica)) return "Observer";
      return replica.replicaId === quorum.leaderId ? `Leader in epoch ${quorum.leaderEpoch}` : "Follower";
    };
    replicas.show([...quorum.currentVoters, ...quorum.observers].map((r) => ({ ...r, role: role(r), lag: Math.max(0, quorum.highWatermark - r.logEndOffset) })));
  });
}

/** @param {Page} page */
function movesCard(page) {
  /** @type {Table<Message>} */
  const moves = new Table([["Partition", (m) => `${m.topic}-${m.partition}`], ["From", (m) => m.from.join(", ")], ["To", (m) => m.to.join(", ")],
    ["Left to copy", (m) => m.bytesLeft, (m) => (m.bytesLeft < 0 ? "–" : size(m.bytesLeft))]], "No replicas are moving.");
  /** @type {Table<Message>} */
  const limits = new Table([["Applies to", (c) => `${c.type} ${c.resource || "default"}`], ["Config", (c) => c.name], ["Value", (c) => c.value]],
    "No cordon or throttle was found.");
  const command = h("p", "muted");
  return poll(page.root.appendChild(card("Moves, cordons and throttles", command, moves.element, limits.element)), 5000, async () => {
    const { result, errors } = await task("moves");
    const state = result.state === "running" ? `was started as process ${result.process} on ${result.host}` : "was interrupted; run it again to continue";
    command.textContent = result.state === "idle" ? "" : `dohle ${result.command} ${state}.`;
    moves.show(result.moves);
    limits.show(result.configs);
    if (errors) throw new Error(errors);
  });
}

/** @param {Message} session @returns {Mark[]} */
function brokerMarks(session) {
  const lane = `Broker ${session.broker}`;
  const marks = session.heartbeats.map((/** @type {Message} */ beat) => ({ lane, time: Date.parse(beat.time), kind: "beat", what: "heartbeat" }));
  const what = `${session.state}: ${REASONS[session.reason] ?? session.reason}`;
  return [...marks, { lane, time: session.since ? Date.parse(session.since) : -1, kind: session.state === "fenced" ? "removal" : "change", what }];
}

/** @param {Page} page */
export async function brokers(page) {
  heading(page, "Brokers");
  const nodes = brokerTable();
  await poll(page.root.appendChild(card("", nodes.element)), 5000, async () => nodes.show((await loadCluster()).nodes));
  void movesCard(page); // It asks every broker, so the page does not wait for it.
  await Promise.all([quorumCard(page), timeline(page.root, "Broker", async () => {
    const reading = await call("broker-timeline", { ids: nodes.rows.map((b) => String(b.brokerId)) });
    if (reading.brokers.length) return { now: reading.now, marks: reading.brokers.flatMap(brokerMarks) };
    return `The active controller receives the heartbeats. Open this page on node ${(await loadQuorum()).leaderId}.`;
  })]);
}

/** @param {Page} page */
export async function broker(page) {
  const id = page.query.get("id") ?? "";
  if (!/^\d+$/.test(id)) throw new Error("A broker id is a number.");
  heading(page, `Broker ${id}`);
  await Promise.all([section(page, "Log directories", async () => {
    /** @type {Message[]} */
    const directories = (await kafka("DescribeLogDirs", { topics: null }, Number(id))).results;
    /** @type {string[]} */
    const problems = (await task("health", { broker: Number(id) })).result.problems;
    /** @param {Message} directory */
    const stateOf = (directory) => problems.find((text) => text.includes(`"${directory.logDir}" `))?.replace(/^.*" /, "") ?? "";
    const others = problems.filter((text) => !directories.some((directory) => text.includes(`"${directory.logDir}" `)));
    /** @param {Message} directory */
    const used = (directory) => sum(flatten(directory.topics ?? []).map((p) => p.partitionSize));
    return h("div", "", ...others.map((text) => notice(text, toneOf(text))), table(directories, [
      ["Path", (d) => d.logDir], ["State", stateOf, (d) => (stateOf(d) ? pill(stateOf(d).replace(/^is /, ""), toneOf(stateOf(d))) : pill("Online", "good"))],
      ["Logs", used, (d) => size(used(d))], ["Free", (d) => d.usableBytes, (d) => size(d.usableBytes)],
    ], "The broker reports no directories."));
  }), configs(page, "Broker", id)]);
}
