// The overview, the brokers and the quorum.
import { configs } from "./admin.js";
import { LATEST, call, check, flatten, kafka, offsets, sum } from "./api.js";
import { ratePlot, timeline } from "./charts.js";
import { healthOf, replication } from "./figures.js";
import { healthCheck, loadDisks } from "./health.js";
import { partitionColumns } from "./topics.js";
import { Table, card, count, h, heading, link, notice, pill, poll, section, size, table, tiles, time } from "./ui.js";
/** @import {Message, Partition} from "./api.js" */
/** @import {Page} from "./ui.js" */
/** @import {Mark} from "./charts.js" */
/** @import {Problem} from "./health.js" */

const PROBLEMS_SHOWN = 5;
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

/** @param {Awaited<ReturnType<typeof loadCluster>>} cluster @param {Problem[]} problems */
function verdict(cluster, problems) {
  if (problems.some((problem) => problem.writesFail) || cluster.partitions.some((p) => p.leaderId < 0)) return pill("Degraded", "bad");
  const degraded = problems.length || healthOf(cluster.partitions) !== "In sync" || cluster.nodes.some((b) => b.isFenced);
  return degraded ? pill("Degraded", "warn") : pill("Healthy", "good");
}

/**
 * The checks take up to a few seconds, so the page does not wait for them. The controller is the quorum's leader; Metadata names any broker.
 * @param {HTMLElement} state @param {HTMLElement} alerts @param {HTMLElement} controller
 */
function watchHealth(state, alerts, controller) {
  let leader = "–";
  const checkHealth = healthCheck(async () => {
    const quorum = await loadQuorum();
    controller.textContent = leader = `Node ${quorum.leaderId}`;
    return quorum;
  });
  const list = alerts.appendChild(h("div"));
  state.append(pill("Checking"));
  void poll(alerts, 5000, async () => {
    // The summary shows the error.
    const cluster = await loadCluster().catch(() => state.replaceChildren());
    if (!cluster) return;
    leader = "–";
    const problems = await checkHealth(cluster.nodes.filter((b) => !b.isFenced).map((b) => b.brokerId), cluster.partitions);
    controller.textContent = leader;
    state.replaceChildren(h("span", "muted", `Cluster ${cluster.clusterId}`), verdict(cluster, problems));
    list.replaceChildren(...problems.slice(0, PROBLEMS_SHOWN).map((problem) => notice(problem.text, problem.writesFail ? "bad" : "warn")));
    if (problems.length > PROBLEMS_SHOWN) list.append(notice(`And ${count(problems.length - PROBLEMS_SHOWN)} more; run dohle cluster health.`, "warn"));
  });
}

/** @param {Page} page */
export async function overview(page) {
  const [state, alerts, summary, plots, nodes] = [h("span", "toolbar"), h("div"), h("div"), h("div", "columns"), brokerTable()];
  /** @type {Table<Partition>} */
  const problems = new Table([["Topic", (p) => p.topic, (p) => link("topic", p.topic)], ...partitionColumns], "");
  const attention = card("Partitions that need attention", problems.element);
  /** @type {Partition[]} */
  let watched = [];
  heading(page, "Overview", state);
  attention.hidden = true;
  page.root.append(alerts, h("div", "", summary), plots, card("Brokers", nodes.element), attention);
  const controller = h("span", "", "–");
  watchHealth(state, alerts, controller);
  await poll(summary.parentElement ?? page.root, 5000, async () => {
    const cluster = await loadCluster();
    const unhealthy = cluster.partitions.filter((p) => healthOf([p]) !== "In sync");
    const offline = unhealthy.filter((p) => p.leaderId < 0).length;
    const active = cluster.nodes.filter((b) => !b.isFenced).length;
    summary.replaceChildren(tiles({ Brokers: `${active} of ${cluster.nodes.length}`, Controller: controller, Topics: cluster.topics.length,
      Partitions: cluster.partitions.length, "Under-replicated": unhealthy.length - offline, Offline: offline }));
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
    const directories = await loadDisks(Number(id), null);
    /** @param {Message} directory */
    const used = (directory) => sum(flatten(directory.topics ?? []).map((p) => p.partitionSize));
    return table(directories, [
      ["Path", (d) => d.path], ["State", (d) => d.state, (d) => pill(d.state[0].toUpperCase() + d.state.slice(1), d.tone)],
      ["Logs", used, (d) => size(used(d))], ["Free", (d) => d.usableBytes, (d) => size(d.usableBytes)],
    ], "The broker reports no directories.");
  }), configs(page, "Broker", id)]);
}
