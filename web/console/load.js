// The load of the cluster, as `dohle top` shows it, its connections, and the rates in the lists of topics and partitions.
import { task } from "./api.js";
import { onCluster } from "./permissions.js";
import { Table, card, choice, count, duration, h, heading, link, notice, pill, poll, pollTable, size } from "./ui.js";
/** @import {Message} from "./api.js" */
/** @import {Column, Page} from "./ui.js" */

const ROWS = 200;
const PAGE_PAUSE_MS = 1000;
const LIST_PAUSE_MS = 10000;
const BASELINE_MS = 30000; // Lag is compared with that of one to two such periods ago.
/** The column that each order of the task sorts by. @type {Record<string, string>} */
const ORDERS = { bytes: "Traffic", requests: "Requests/s", cpu: "CPU", throttle: "Throttled" };

/** @param {number} bytes */
const rate = (bytes) => (bytes >= 0 ? `${size(bytes)}/s` : "–");
/** @param {string} unit @returns {(value: number) => string} */
const inUnit = (unit) => (value) => (Number.isNaN(value) ? "–" : `${count(value)}${unit}`);

/**
 * A column with a figure of the task's result, which is null if it is unknown.
 * @template T @param {string} title @param {(row: T) => number | null | undefined} valueOf @param {(value: number) => string} show @returns {Column<T>}
 */
const figure = (title, valueOf, show = count) => [title, (row) => valueOf(row) ?? NaN, (row) => show(valueOf(row) ?? NaN)];

/** @template T @param {(row: T) => Message | undefined} entryOf @returns {Column<T>[]} */
const byteColumns = (entryOf) => [figure("In", (row) => entryOf(row)?.bytesInPerSec, rate), figure("Out", (row) => entryOf(row)?.bytesOutPerSec, rate)];

/** @type {Column<Message>[]} */
const RATES = [
  figure("Traffic", (row) => (row.bytesInPerSec === null ? null : row.bytesInPerSec + row.bytesOutPerSec), rate), ...byteColumns((row) => row),
  figure("Rec. in/s", (row) => row.recordsInPerSec), figure("Rec. out/s", (row) => row.recordsOutPerSec),
  figure("Requests/s", (row) => row.requestsPerSec), figure("CPU", (row) => row.cpuPercent, inUnit("%")),
  figure("Throttled", (row) => row.throttleMsPerSec, inUnit(" ms/s")),
];

/** @type {[string, string, Column<Message>[], string][]} The list, its title, its first columns, and the text if it is empty. */
const LISTS = [
  ["brokers", "Brokers", [["Broker", (b) => String(b.broker), (b) => link("broker", b.broker)],
    figure("Busiest shard", (b) => b.busiestShardPercent, inUnit("%"))], "No brokers."],
  ["clients", "Clients", [["Client id", (c) => c.clientId], ["User", (c) => c.user], ["Address", (c) => c.address]], "No client has sent a request."],
  ["topics", "Topics", [["Topic", (t) => t.topic, (t) => link("topic", t.topic)]], "There are no topics that you may describe."],
  ["partitions", "Partitions", [["Partition", (p) => `${p.topic}-${p.partition}`], ["Leader", (p) => (p.leader < 0 ? "–" : String(p.leader))]], "No partitions."],
];

/** @param {Column<Message>[]} columns @param {string} emptyText */
const shortTable = (columns, emptyText) => Object.assign(new Table(columns, emptyText), { pageRows: 10 });

/** @param {Table<Message>} view @param {string} title */
function sortBy(view, title) {
  view.order = { column: view.columns.findIndex(([name]) => name === title), direction: -1 };
}

/** @param {Message} result */
function limits(result) {
  const plain = result.brokers.filter((/** @type {Message} */ b) => b.source === "logs").map((/** @type {Message} */ b) => b.broker);
  return [plain.length ? `Only the growth of the logs is known for broker ${plain.join(", ")}, which counts no requests.` : "",
    result.describesCluster ? "" : "Without Describe on the cluster, the totals and the clients of other users are hidden."];
}

/** @param {Message} connection */
const notesOf = ({ oldPassword, node, delegationToken, user }) =>
  [oldPassword && "old password", node && "node", delegationToken && "delegation token", user === null && "not logged in"].filter(Boolean).join(", ");

/** @param {Page} page */
async function connectionsCard(page) {
  if (await onCluster("Describe")) return;
  const view = shortTable([["User", (c) => c.user ?? "–"], ["Address", (c) => `${c.address.includes(":") ? `[${c.address}]` : c.address}:${c.port}`],
    ["Client id", (c) => c.clientId ?? "–"], ["Software", (c) => (c.software ? `${c.software} ${c.version ?? ""}` : "–")],
    ["Broker", (c) => c.broker, (c) => link("broker", c.broker)], figure("Age", (c) => c.ageSeconds, duration), figure("Idle", (c) => c.idleSeconds, duration),
    ["Last request", (c) => c.lastRequest ?? "–"], ["Note", notesOf, (c) => (c.oldPassword ? pill(notesOf(c), "warn") : notesOf(c))]], "No connections.");
  const remarks = h("div");
  await pollTable(page.root.appendChild(card("Connections", remarks)), view, async () => {
    const { result, errors } = await task("connections", { limit: ROWS }).catch((error) => {
      remarks.replaceChildren();
      throw error;
    });
    remarks.replaceChildren(errors && notice(errors, "warn"), result.total > result.connections.length
      ? h("p", "muted", `These are the first ${result.connections.length} of ${count(result.total)}, by user. `, h("code", "", "dohle client list"), " shows all.") : "");
    return result.connections;
  }, LIST_PAUSE_MS);
}

/** @param {Page} page */
export async function load(page) {
  let order = "bytes";
  /** @type {Message[]} */
  let baselines = [];
  const views = LISTS.map(([, , first, emptyText]) => shortTable([...first, ...RATES], emptyText));
  const groups = shortTable([["Group", (g) => g.group, (g) => link("group", g.group)], figure("Lag", (g) => g.lag),
    figure("Growth/s", (g) => g.lagGrowthPerSec), figure("Lag in seconds", (g) => g.lagSeconds)], "No group is behind.");
  const selector = choice("Busiest by", "order", Object.values(ORDERS));
  const notes = h("div");
  const sort = () => views.forEach((view) => sortBy(view, ORDERS[order]));
  selector.onchange = (event) => {
    order = Object.keys(ORDERS)[/** @type {HTMLSelectElement} */ (event.target).selectedIndex];
    sort();
    views.forEach((view) => view.render(0));
  };
  sort();
  sortBy(groups, "Lag in seconds");
  heading(page, "Load", selector);
  page.root.append(notes, ...views.map((view, i) => card(LISTS[i][1], view.element)), card("Groups that are behind", groups.element));
  void connectionsCard(page); // It asks every broker, so the page does not wait for it.
  const status = notes.appendChild(h("div"));
  await poll(notes, PAGE_PAUSE_MS, async () => {
    const { result, errors } = await task("load", { order, topics: ROWS, partitions: ROWS, clients: ROWS, groups: 10000,
      baseline: baselines[0]?.groups, baselineMs: baselines[0]?.groupsMs });
    const newest = baselines.at(-1);
    const age = newest ? result.groupsMs - newest.groupsMs : -1;
    const lags = { groupsMs: result.groupsMs, groups: result.groups.map((/** @type {Message} */ g) => ({ group: g.group, lag: g.lag })) };
    if (age < 0 || age > 2 * BASELINE_MS) baselines = [lags];
    else if (age >= BASELINE_MS) baselines = [...baselines.slice(-1), lags];
    status.replaceChildren(...[errors, ...limits(result)].filter(Boolean).map((text) => notice(text, "warn")));
    views.forEach((view, i) => view.show(result[LISTS[i][0]]));
    groups.show(result.groups.filter((/** @type {Message} */ g) => g.behind));
  });
}

/**
 * Columns of a list, which are empty until `watch` has taken its first two samples.
 * @template T @param {"topics" | "partitions"} list @param {(row: T) => string | number} keyOf The topic's name, or the partition's index.
 * @param {string} [topic] Whose partitions are listed.
 */
export function liveColumns(list, keyOf, topic) {
  /** @type {Map<string | number, Message>} */
  let entries = new Map();
  /** @param {T} row */
  const entryOf = (row) => entries.get(keyOf(row));
  return {
    size: figure("Size", (/** @type {T} */ row) => entryOf(row)?.sizeBytes, size),
    rates: [...byteColumns(entryOf), figure("Records in/s", (/** @type {T} */ row) => entryOf(row)?.recordsInPerSec)],
    /** Returns the table's element. @param {Table<T>} view */
    watch(view) {
      void poll(view.element, LIST_PAUSE_MS, async () => {
        if (!view.rows.length) return;
        const { result } = await task("load", { [list]: 2 ** 31, topic, sizes: list === "topics" });
        entries = new Map(result[list].map((/** @type {Message} */ entry) => [entry.partition ?? entry.topic, entry]));
        view.render(view.start);
      });
      return view.element;
    },
  };
}
