// Settings and transactions.
import { brokerIds, check, kafka, propagated, task } from "./api.js";
import { watchProblem } from "./problems.js";
import { LIST_PAUSE_MS, button, card, confirmation, count, dialog, field, form, h, heading, notice, pill, pollParts, pollTable, refresh, table, tableView,
  time, ungrouped, unless } from "./ui.js";
/** @import {Message} from "./api.js" */
/** @import {Page} from "./ui.js" */

const SETTINGS_PAUSE_MS = 10000;
const CONFIG_RESOURCES = { Topic: 2, Broker: 4, Group: 32 };
// Indexed by the protocol's codes.
const SOURCES = ["Unknown", "Topic", "Broker", "Cluster", "File", "Default", "Logger", "Client metrics", "Group"];

/** @param {number} code */
const sourceName = (code) => SOURCES[code] ?? "Unknown";
/** @param {Message} config @param {string | null} value */
const shown = (config, value) => (config.isSensitive ? "(hidden)" : value ?? "–");

/** @type {[number, string][]} */
const TIMES = [[31536e6, "years"], [864e5, "days"], [36e5, "hours"], [6e4, "minutes"], [1e3, "seconds"]];
/** Kafka's default sizes are powers of two. @type {[number, string][]} */
const BYTES = [[2 ** 40, "TiB"], [2 ** 30, "GiB"], [2 ** 20, "MiB"], [2 ** 10, "KiB"]];
/** The end of a setting's name, its unit in milliseconds or bytes, and the larger units. @type {[RegExp, number, [number, string][]][]} */
const UNITS = [
  [/\.ms$/, 1, TIMES], [/\.(seconds|secs)$/, 1e3, TIMES.slice(0, -1)], [/\.minutes$/, 6e4, TIMES.slice(0, -2)], [/\.hours$/, 36e5, TIMES.slice(0, -3)],
  [/\.(bytes\.per\.second|throttled\.rate)$/, 1, BYTES.map(([step, unit]) => [step, `${unit}/s`])],
  [/\.(bytes|buffer\.size|memory\.max|bytes\.between\.snapshots)$/, 1, BYTES],
];

/** A duration or size in a larger unit, or "" if that would not help. @param {string} name @param {string} value */
function readable(name, value) {
  const [, factor, steps] = UNITS.find(([suffix]) => suffix.test(name)) ?? [];
  if (!factor || !steps || !/^-?\d+$/.test(value)) return "";
  if (value === "9223372036854775807" || (value === "-1" && /^(log\.)?retention\.(ms|bytes|hours|minutes)$/.test(name))) return "unlimited";
  const [step, unit] = steps.find(([least]) => Number(value) * factor >= least) ?? [];
  if (!step || !unit) return "";
  const amount = count(Number(value) * factor / step);
  return `${amount} ${amount === "1" ? unit.replace(/(?<!\/)s$/, "") : unit}`;
}

/** @param {Message} config */
function valueOf(config) {
  const unit = config.isSensitive ? "" : readable(config.name, config.value ?? "");
  return h("span", "", shown(config, config.value), unit && h("span", "muted", ` (${unit})`));
}

/** The input for a new value, and a line with the old and the new one in a larger unit. @param {Message} config */
function valueField(config) {
  const input = field("Value", "value", { value: config.value ?? "", type: config.isSensitive ? "password" : "text" });
  const words = h("p", "muted");
  const from = readable(config.name, config.value ?? "") || config.value;
  input.oninput = ({ target }) => {
    const to = !config.isSensitive && target instanceof HTMLInputElement && readable(config.name, ungrouped(target.value).trim());
    words.textContent = to ? `From ${from ?? "no value"} to ${to}` : "";
  };
  return [input, words];
}

/** The source, and the broker's setting if the value is inherited from one with another name. @param {Message} config */
function sourceOf(config) {
  const [source, origin] = [sourceName(config.configSource), config.synonyms[0]?.name ?? config.name];
  return h("span", "", source === "Default" ? h("span", "muted", source) : pill(source, "warn"), origin === config.name ? "" : h("span", "muted", ` ${origin}`));
}

/** The values that apply in turn when an override is removed. @param {Message} config */
function precedence(config) {
  /** @type {Message[]} */
  const synonyms = config.synonyms.map((/** @type {Message} */ synonym, /** @type {number} */ i) => ({ ...synonym, rank: i + 1 }));
  return synonyms.length ? table(synonyms, [["Precedence", (s) => s.rank], ["Source", (s) => sourceName(s.source)], ["Name", (s) => s.name],
    ["Value", (s) => shown(config, s.value)]], "") : "";
}

/**
 * Reads configs as the commands do, so that `7d` and `1GiB` become numbers. `explain` adds the commands' hints to a broker's refusal.
 * @param {keyof typeof CONFIG_RESOURCES} kind @param {{name: string, value: string}[]} typed
 */
export async function readConfigs(kind, typed) {
  const input = typed.map(({ name, value }) => ({ name, value: ungrouped(value) }));
  /** @type {{name: string, value: string, hint: string | null}[]} */
  const found = input.length ? (await task("read-configs", { kind, configs: input })).result : [];
  const hints = found.filter(({ hint }) => hint).map(({ hint }) => `\nHint: ${hint}`).join("");
  return { values: found.map(({ name, value }) => ({ name, value })), explain: (/** @type {Error} */ error) => Promise.reject(new Error(error.message + hints)) };
}

/** A secret is sent exactly as it was typed. @param {keyof typeof CONFIG_RESOURCES} kind @param {Message} config @param {string} typed @param {boolean} unset */
async function readValue(kind, config, typed, unset) {
  const { values, explain } = await readConfigs(kind, unset || config.isSensitive ? [] : [{ name: config.name, value: typed }]);
  return { value: values[0]?.value ?? typed, explain };
}

/** Gets a warning if the cluster needs the topic, or if deleting the topic leaves set-aside records.
 * @param {string} topic @param {Message} input */
export function lossNotice(topic, input = {}) {
  const element = h("div");
  task("topic-loss", { topic, ...input }).then(({ result: { loss }, errors }) => element.append(
    loss ? notice(`The cluster needs ${topic}. Without its records, ${loss}.`, "warn") : "", errors ? notice(errors, "warn") : ""),
  (error) => element.append(notice(error)));
  return element;
}

/** @param {Page} page @param {keyof typeof CONFIG_RESOURCES} kind @param {string} resourceName @param {string} refused Why the user may not edit them. */
export function configs(page, kind, resourceName, refused) {
  const resource = { resourceType: CONFIG_RESOURCES[kind], resourceName };
  const broker = kind === "Broker" ? Number(resourceName) : undefined;
  /** @param {string[] | null} configurationKeys @returns {Promise<Message[]>} */
  const describe = async (configurationKeys) => check((await kafka("DescribeConfigs",
    { resources: [{ ...resource, configurationKeys }], includeSynonyms: true, includeDocumentation: true }, broker)).results[0]).configs;
  /** @param {Message} config */
  const edit = (config) => dialog(config.name, h("p", "muted", config.documentation ?? ""), precedence(config), form([
    ...valueField(config),
    kind === "Broker" ? field("As the default of all brokers", "all", { type: "checkbox", checked: sourceName(config.configSource) === "Cluster" }) : "",
    field("Remove the override instead", "unset", { type: "checkbox" }),
  ], "Save", async ({ value: typed, all, unset }) => {
    const { value, explain } = await readValue(kind, config, typed, Boolean(unset));
    const change = { name: config.name, configOperation: unset ? 1 : 0, value: unset ? null : value };
    const resources = [{ ...resource, resourceName: all ? "" : resourceName, configs: [change] }];
    const save = async () => {
      await kafka("IncrementalAlterConfigs", { resources }, broker).then(({ responses }) => check(responses[0])).catch(explain);
      await propagated(async () => JSON.stringify(await describe([config.name])) !== JSON.stringify([config]));
      refresh();
    };
    if (kind === "Group" || config.isSensitive) return save();
    const input = { config: config.name, value, unset: Boolean(unset) };
    const loss = kind === "Topic" && (await task("topic-loss", { topic: resourceName, ...input })).result.loss;
    /** @type {Message[]} */
    const topics = (await task("plan-config", { ...input, ...(kind === "Topic" ? { topic: resourceName } : { broker: all ? -1 : broker }) })).result;
    if (!loss && !topics.length) return save();
    return dialog(topics.length ? "Delete records" : "Change an internal topic",
      ...topics.map((entry) => notice(`${entry.topic}: ${entry.loss}.`, "warn")),
      loss ? notice(`With this change, ${resourceName} can delete its records. Then ${loss}.`, "warn") : "",
      confirmation(kind === "Topic" ? resourceName : "delete", "Save", save));
  }));
  return pollTable(page.root.appendChild(card("Settings", refused && h("p", "muted", refused))), tableView(/** @type {Message[]} */ ([]), [
    ["Name", (c) => c.name, (c) => h("span", { title: c.documentation ?? "" }, c.name)], ["Value", (c) => shown(c, c.value), valueOf],
    ["Source", (c) => sourceName(c.configSource), sourceOf], ["", () => NaN, (c) => (c.readOnly ? "" : unless(refused, button("Edit", () => edit(c))))],
  ], "No settings.", page), () => describe(null), SETTINGS_PAUSE_MS);
}

/** @param {number} coordinator @returns {Promise<Message[]>} */
async function listTransactions(coordinator) {
  /** @type {Message[]} */
  const listed = (await kafka("ListTransactions", {}, coordinator)).transactionStates;
  const transactionalIds = listed.filter((t) => /^(Ongoing|Prepare)/.test(t.transactionState)).map((t) => t.transactionalId);
  /** @type {Message[]} */
  const open = transactionalIds.length ? (await kafka("DescribeTransactions", { transactionalIds }, coordinator)).transactionStates : [];
  const details = new Map(open.filter((t) => !t.errorCode).map((t) => [t.transactionalId, t]));
  return listed.map((t) => ({ coordinator, topics: [], transactionStartTimeMs: -1, ...t, ...details.get(t.transactionalId) }));
}

/** @param {Page} page */
export async function transactions(page) {
  heading(page, "Transactions");
  watchProblem(page, "transaction-hanging"); // No coordinator lists those.
  /** By coordinator. @type {Map<number, Message[]>} */
  const lists = new Map();
  const start = async () => {
    const brokers = await brokerIds();
    for (const known of lists.keys()) if (!brokers.includes(known)) lists.delete(known);
    return brokers.map((broker) => listTransactions(broker).then((list) => lists.set(broker, list), (error) => {
      lists.delete(broker);
      throw error;
    }));
  };
  await pollParts(page.root, tableView(/** @type {Message[]} */ ([]), [
    ["Transactional id", (t) => t.transactionalId], ["State", (t) => t.transactionState, (t) => pill(t.transactionState, t.topics.length ? "warn" : "")],
    ["Producer id", (t) => String(t.producerId)], ["Coordinator", (t) => String(t.coordinator)],
    ["Partitions", (t) => t.topics.map((/** @type {Message} */ entry) => `${entry.topic}: ${entry.partitions.join(", ")}`).join("; ")],
    ["Open since", (t) => t.transactionStartTimeMs, (t) => time(t.transactionStartTimeMs)], ["Timeout (ms)", (t) => t.transactionTimeoutMs ?? NaN],
  ], "There are no transactional ids that you may describe.", page), LIST_PAUSE_MS, start, () => [...lists.values()].flat());
}
