// The overview, the brokers and the quorum.
import { configs } from "./admin.js";
import { LATEST, call, check, flatten, kafka, offsets, sleep, sum, task } from "./api.js";
import { ratePlot, timeline } from "./charts.js";
import { replication } from "./figures.js";
import { onCluster } from "./permissions.js";
import { Check, counted, findingOf, notChecked, problemList, update } from "./problems.js";
import { partitionColumns } from "./topics.js";
import { Table, card, count, duration, h, heading, link, notice, pill, poll, pollTable, size, tableView, tiles, time } from "./ui.js";
/** @import {Message, Partition} from "./api.js" */
/** @import {Column, Page} from "./ui.js" */
/** @import {Problem} from "./problems.js" */
/** @import {Mark} from "./charts.js" */

const HEALTH_LINES = 5;
const SHOWN_OBSTACLES = 10;
const SHOWN_TOPICS = 20;
const QUORUM_WAIT_MS = 3000;
const MANY_PARTITIONS = 1000;
const SLOW_POLL_MS = 15000; // With that many partitions.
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

/** Without a quorum, nobody fences a dead broker. @param {Message} node @param {Check} findings @returns {[string, string]} The state and its tone. */
function brokerState(node, findings) {
  if (node.isFenced) return ["Fenced", "bad"];
  return findings.down?.has(node.brokerId) ? ["Not responding", "bad"] : ["Active", findings.down ? "good" : ""];
}

/** @param {Check} findings @param {Column<Message>[]} more @returns {Table<Message>} */
const brokerTable = (findings, ...more) => new Table([
  ["Broker", (b) => b.brokerId, (b) => link("broker", b.brokerId)],
  ["State", (b) => brokerState(b, findings)[0], (b) => pill(...brokerState(b, findings))],
  ["Address", (b) => `${b.host}:${b.port}`], ["Rack", (b) => b.rack ?? "–"], ["Leaders", (b) => b.leaders], ["Replicas", (b) => b.replicas], ...more,
], "No broker is registered.");

/**
 * Adds what only `dohle cluster health` finds, such as stalled partitions and the disks of Kafka brokers.
 * @param {Problem[]} problems @param {Message} [checked] @returns {Problem[]}
 */
function withHealth(problems, checked) {
  if (!checked || checked.health.healthy) return problems;
  const { health, writesBlocked } = checked;
  const explained = health.names.length && health.names.every((/** @type {string} */ name) => problems.some((problem) => problem.name === name));
  if (explained && !writesBlocked) return problems;
  const [text, ...facts] = health.problems.slice(0, HEALTH_LINES);
  /** @type {Problem} */
  const failure = { name: "", severity: writesBlocked ? "error" : "note", count: 1, affected: [],
    summary: writesBlocked ? "Some partitions do not accept writes with acks=all." : "The health check fails.",
    examples: [{ text, facts, choices: [{ text: "This command has the whole list:", command: "dohle cluster health" }] }] };
  return [...problems, failure].sort((a, b) => a.severity.localeCompare(b.severity));
}

/** @param {string[]} names */
const topicLinks = (names) => names.flatMap((name) => [", ", link("topic", name)]).slice(1);

/** @param {Message} disk */
const fillingDisk = ({ broker, directory, freeBytes, growthBytesPerHour, fullInSeconds, topics }) => h("p", "",
  pill(`Full in about ${duration(fullInSeconds)}`, "warn"), " Broker ", link("broker", broker),
  `, ${directory}: ${size(freeBytes)} are free, and the logs grow by ${size(growthBytesPerHour)} an hour`,
  ...topics.length ? [", most of all ", ...topicLinks(topics.map((/** @type {Message} */ t) => t.topic))] : [], ".");

/** What does not make `dohle cluster health` fail. @param {Message} health */
const healthNotes = ({ fillingDisks: disks = [], topicsWithoutSpare: names = [] }) => [
  disks.length ? card("Disks that will be full", h("div", "finding", ...disks.map(fillingDisk),
    h("p", "", "This command says how to make room:"), h("code", "command", "dohle help disk-full"))) : "",
  names.length ? card("Topics that can spare no broker", h("div", "finding",
    h("p", "", ...topicLinks(names.slice(0, SHOWN_TOPICS)), names.length > SHOWN_TOPICS ? ` and ${count(names.length - SHOWN_TOPICS)} more` : ""),
    h("p", "muted", "They have no more replicas than min.insync.replicas. A broker's page says what to do before you stop it."))) : "",
];

/** @param {Problem[]} problems @param {string[]} gaps @param {Message} [health] */
function verdict(problems, gaps, health) {
  if (problems.some((problem) => problem.severity === "error")) return pill("Degraded", "bad");
  if (problems.length || health?.fillingDisks.length) return pill(health?.healthy ? "Needs attention" : "Degraded", "warn");
  if (gaps.length) return pill("Not fully checked");
  return health ? pill("Healthy", "good") : pill("Checking");
}

/**
 * The controller is the quorum's leader; Metadata names any broker.
 * @param {Check} latest @param {HTMLElement} state @param {HTMLElement} alerts @param {HTMLElement} controller @param {() => void} redraw
 */
function watchHealth(latest, state, alerts, controller, redraw) {
  const list = alerts.appendChild(h("div"));
  /** @type {Message | undefined} */
  let checked;
  /** @type {string[]} */
  let healthGaps = [];
  const show = () => {
    const [problems, gaps] = [withHealth(latest.result.problems, checked), [...new Set([...latest.result.notChecked ?? [], ...healthGaps])]];
    state.replaceChildren(verdict(problems, gaps, checked?.health));
    update(list, problemList(problems), notChecked(gaps), ...healthNotes(checked?.health ?? {}));
  };
  show();
  latest.watch(alerts, async () => {
    if (latest.result.denied) checked = undefined;
    show();
    redraw();
    if (latest.result.denied || !alerts.isConnected) return;
    const quorum = await Promise.race([loadQuorum().catch(() => null), sleep(QUORUM_WAIT_MS)]);
    controller.textContent = quorum ? `Node ${quorum.leaderId}` : "–";
    [checked, healthGaps] = await task("health", { writes: true }).then(({ result }) => [result, result.health.notChecked ?? []],
      () => [undefined, ["stalled partitions, because the health check failed"]]);
    show();
  }, 5000);
}

/** @param {Page} page */
export async function overview(page) {
  const [findings, controller] = [new Check(), h("span", "", "–")];
  const [state, alerts, summary, plots, nodes] = [h("span"), h("div"), h("div"), h("div", "columns"), brokerTable(findings)];
  /** @type {Table<Partition>} */
  const problems = new Table([["Topic", (p) => p.topic, (p) => link("topic", p.topic)], ...partitionColumns(findings)], "");
  problems.order.column = problems.columns.findIndex(([title]) => title === "State"); // The worst are on the first page.
  const attention = card("Partitions that need attention", problems.element);
  /** @type {Partition[]} */
  let watched = [];
  const clusterId = h("span", "muted");
  heading(page, "Overview", h("span", "toolbar", clusterId, state));
  attention.hidden = true;
  page.root.append(h("div", "", summary), alerts, plots, card("Brokers", nodes.element), attention);
  /** @type {Awaited<ReturnType<typeof loadCluster>> | undefined} */
  let cluster;
  const redraw = () => {
    if (!cluster) return;
    const unhealthy = cluster.partitions.filter((p) => p.state !== "In sync");
    const offline = unhealthy.filter((p) => p.state === "Offline").length;
    // The metadata still has a leader that does not respond.
    const unreachable = findings.result.problems.find(({ name }) => name === "partition-offline")?.count ?? 0;
    clusterId.textContent = `Cluster ${cluster.clusterId}`;
    const active = cluster.nodes.filter((b) => brokerState(b, findings)[0] === "Active").length;
    summary.replaceChildren(tiles({ Brokers: `${active} of ${cluster.nodes.length}`, Topics: cluster.topics.length, Partitions: cluster.partitions.length,
      Controller: controller, "Under-replicated": unhealthy.length - offline, Offline: Math.max(offline, unreachable) }));
    nodes.show(cluster.nodes);
    problems.show(unhealthy);
    attention.hidden = !unhealthy.length;
  };
  watchHealth(findings, state, alerts, controller, redraw);
  await poll(summary.parentElement ?? page.root, () => (watched.length > MANY_PARTITIONS ? SLOW_POLL_MS : 5000), async () => {
    cluster = await loadCluster();
    redraw();
    watched = cluster.topics.filter((topic) => !topic.isInternal).flatMap((topic) => topic.partitions);
  });
  const intervalMs = watched.length > MANY_PARTITIONS ? SLOW_POLL_MS : 1000;
  /** @type {ReturnType<typeof offsets> | undefined} */
  let latest;
  let produced = 0;
  await Promise.all([
    ratePlot(plots, { title: "Records in the cluster", labels: ["Produced"], format: count, intervalMs }, async () => {
      const before = await latest;
      latest = offsets(watched, LATEST, 0, before ? undefined : () => true);
      if (!before) return { counters: [0] }; // The first offsets are only a baseline, so the page is drawn without them.
      const end = await latest;
      produced += sum(watched.map((p) => Math.max(0, end(p) - before(p)) || 0));
      return { counters: [produced] };
    }),
    ratePlot(plots, { title: "Listener traffic", labels: ["Received", "Sent"], format: size, intervalMs: 1000 }, async () => {
      const traffic = await call("traffic");
      return { node: traffic.node, counters: [traffic.received, traffic.sent] };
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

/** @param {Message} [runs] A broker of the task `brokers`. */
function versionText(runs) {
  if (runs?.software === "dohle") return `Dohle ${runs.version ?? "0.7.0 or earlier"}`;
  if (!runs?.software) return "–";
  return runs.maxMetadataVersion ? `Apache Kafka, metadata.version up to ${runs.maxMetadataVersion}` : "Apache Kafka";
}

/** @param {Page} page */
export async function brokers(page) {
  heading(page, "Brokers");
  const findings = new Check();
  /** @type {Message[]} */
  let versions = [];
  const nodes = brokerTable(findings, ["Version", (b) => versionText(versions.find(({ id }) => id === b.brokerId))]);
  findings.watch(page.root.appendChild(h("div")), () => nodes.render(nodes.start), 5000);
  void poll(page.root.appendChild(h("div")), 5000, async () => {
    versions = (await task("brokers")).result.brokers;
    nodes.render(nodes.start);
  });
  await poll(page.root.appendChild(card("", nodes.element)), 5000, async () => nodes.show((await loadCluster()).nodes));
  void movesCard(page); // It asks every broker, so the page does not wait for it.
  await Promise.all([quorumCard(page), timeline(page.root, "Broker", async () => {
    const reading = await call("broker-timeline", { ids: nodes.rows.map((b) => String(b.brokerId)) });
    if (reading.brokers.length) return { now: reading.now, marks: reading.brokers.flatMap(brokerMarks) };
    return `The active controller receives the heartbeats. Open this page on node ${(await loadQuorum()).leaderId}.`;
  })]);
}

/** @param {Message} obstacle */
function obstacleOf({ text, advice, commands: [first, ...later] }) {
  const choices = [{ text: `${advice[0].toUpperCase()}${advice.slice(1)}${first ? ":" : "."}`, command: first },
    ...later.map((/** @type {string} */ command) => ({ text: "Then:", command }))];
  return findingOf({ text, facts: [], choices });
}

/** The answer of `dohle cluster health --without`. @param {Message} health */
function stopAnswer({ without: { node, safe, obstacles }, notChecked: gaps }) {
  const rest = obstacles.length - SHOWN_OBSTACLES;
  return [h("p", "pills", safe ? pill("Safe to stop", "good") : pill("Not safe to stop", "warn")),
    safe ? h("p", "muted", "The quorum and all partitions can do without this node, as long as you stop no other.") : "",
    ...obstacles.slice(0, SHOWN_OBSTACLES).map(obstacleOf),
    rest > 0 ? findingOf({ text: counted(rest, "more obstacle"), facts: [],
      choices: [{ text: "This command has the whole list:", command: `dohle cluster health --without ${node} --json` }] }) : "", notChecked(gaps)];
}

/** After a failed check, no earlier answer stays. @param {Page} page @param {number} id */
function stopCard(page, id) {
  const answer = h("div", "", h("p", "muted", "Checking…"));
  return poll(page.root.appendChild(card("Stopping this node", answer)), 5000, async () => {
    try {
      const reason = await onCluster("Describe");
      if (reason) throw new Error(`Not authorized. ${reason}`);
      update(answer, ...stopAnswer((await task("health", { without: id })).result));
    } catch (error) {
      answer.replaceChildren();
      throw error;
    }
  });
}

/** @param {Page} page */
export async function broker(page) {
  const id = page.query.get("id") ?? "";
  if (!/^\d+$/.test(id) || Number(id) >= 2 ** 31) throw new Error("A broker id is a number.");
  heading(page, `Broker ${id}`);
  void stopCard(page, Number(id)); // It asks every broker, so the page does not wait for it.
  const remarks = h("div");
  let tone = "";
  /** @param {Message} directory */
  const used = (directory) => sum(flatten(directory.topics ?? []).map((p) => p.partitionSize));
  await Promise.all([pollTable(page.root.appendChild(card("Log directories", remarks)), tableView(/** @type {Message[]} */ ([]), [
    ["Path", (d) => d.logDir], ["State", (d) => d.state, (d) => (d.state ? pill(d.state.replace(/^is /, ""), tone) : pill("Online", "good"))],
    ["Logs", used, (d) => size(used(d))], ["Free", (d) => d.usableBytes, (d) => size(d.usableBytes)],
  ], "The broker reports no directories."), async () => {
    /** @type {Message[]} */
    const directories = (await kafka("DescribeLogDirs", { topics: null }, Number(id))).results;
    /** @type {{problems: string[], names: string[]}} */
    const { problems, names } = (await task("health", { broker: Number(id) })).result;
    tone = names.join() === "disk-slow" ? "warn" : "bad";
    update(remarks, ...problems.filter((text) => !directories.some((d) => text.includes(`"${d.logDir}" `))).map((text) => notice(text, tone)));
    return directories.map((d) => ({ ...d, state: problems.find((text) => text.includes(`"${d.logDir}" `))?.replace(/^.*" /, "") ?? "" }));
  }, SLOW_POLL_MS), onCluster("AlterConfigs").then((reason) => configs(page, "Broker", id, reason))]);
}
