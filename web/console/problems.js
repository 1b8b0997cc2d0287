// The findings of `dohle repair`, which the node sums and orders, and the mirror topics.
import { task } from "./api.js";
import { healthOf } from "./figures.js";
import { card, count, duration, h, heading, link, notice, pill, poll, tableView, tiles, url } from "./ui.js";
/** @import {Partition} from "./api.js" */
/** @import {Child, Column, Page} from "./ui.js" */
/** @typedef {"error" | "note"} Severity */
/** @typedef {{text: string, facts: string[], choices: {text: string, command?: string}[]}} Finding */
/**
 * @typedef {{name: string, severity: Severity, count: number, summary?: string, risk?: string, examples: Finding[],
 *   affected: [string, number, Severity][], nodes?: number[]}} Problem
 */
/** @typedef {{topic: string, state: string, ready: boolean, hasCopy: boolean, process?: string | null, ageMs: Record<string, number | null>}} Mirror */
/** @typedef {{problems: Problem[], mirrors: Mirror[] | null, notChecked?: string[], replicasChecked: boolean, denied?: boolean}} Result */
/** @typedef {[string, string]} Label A text and its tone. */

const PAUSE_MS = 10000;
const DENIED_PAUSE_MS = 30000;
const TOPICS_SHOWN = 4;
const TONES = { error: "bad", note: "warn" };
/** The state of a topic shows these in its own words. @type {Record<string, string>} */
const STATES = { "partition-offline": "Offline", "partition-under-replicated": "Under-replicated", "mirror-not-ready": "Mirror: not ready" };
/** What a mirror's reports show. @type {Record<string, Label>} */
const PROCESSES = { running: ["Running", "good"], silent: ["Not reporting", "warn"], "ran-once": ["Ran once", ""] };
const PARTS = { records: "Records", "group offsets": "Group offsets", ACLs: "ACLs" };

/** @param {number} number @param {string} noun */
export const counted = (number, noun) => `${count(number)} ${noun}${number === 1 ? "" : "s"}`;
/** Shows what is between backticks as code. @param {string} text */
const prose = (text) => text.split("`").map((part, i) => (i % 2 ? h("code", "", part) : part));

/** With a frozen broker, the checks of pages that the user has left would take all connections. @type {Promise<unknown>} */
let running = Promise.resolve();

/** The latest check of the cluster or of one topic. */
export class Check {
  /** @type {Result} */
  result = { problems: [], mirrors: null, replicasChecked: false };
  /** @type {Map<string, {partition: number, label: Label}[]>} */
  marks = new Map();
  /** @type {Map<string, Mirror>} */
  mirrors = new Map();
  /** The brokers that are fenced or do not respond. Null if they were not checked. @type {Set<number> | null} */
  down = null;

  /** @param {string} [topic] */
  constructor(topic) {
    this.topic = topic;
  }

  /** After a failure, the known problems remain, and nothing counts as checked. */
  async load() {
    try {
      this.result = (await task("problems", { topic: this.topic, denied: this.result.denied })).result;
      this.down = this.result.denied ? null : new Set(this.result.problems.find(({ name }) => name === "broker-down")?.nodes);
    } catch (error) {
      const reason = /** @type {Error} */ (error).message.replaceAll("\n", " ");
      this.result = { ...this.result, mirrors: null, replicasChecked: false, notChecked: [`the present state, because the check failed: ${reason}`] };
      this.down = null;
    }
    // The overview and the list of topics tell this user what is never checked. Each topic's page need not repeat it.
    if (this.topic) this.result.notChecked = this.result.notChecked?.filter((gap) => !gap.endsWith("may not describe the cluster"));
    this.mirrors = new Map(this.result.mirrors?.map((mirror) => [mirror.topic, mirror]));
    this.marks.clear();
    for (const { name, affected } of this.result.problems) {
      for (const [topic, partition, severity] of affected) {
        if (!this.marks.has(topic)) this.marks.set(topic, []);
        this.marks.get(topic)?.push({ partition, label: [STATES[name] ?? (name || "Under-replicated"), TONES[severity]] });
      }
    }
  }

  /** A check can take seconds, so no page waits for it. @param {HTMLElement} parent @param {() => unknown} show */
  watch(parent, show, pauseMs = PAUSE_MS) {
    void poll(parent, () => (this.result.denied ? DENIED_PAUSE_MS : pauseMs), () => {
      const next = running.then(async () => parent.isConnected && await this.load());
      running = next.catch(() => {});
      return next.then(show);
    });
  }

  /** It replaces "In sync", which would read as in sync with the source. @param {string} topic @returns {Label} */
  copyLabel(topic) {
    const mirror = this.mirrors.get(topic);
    if (!mirror) return [this.result.mirrors ? "Read-only copy" : "Copy: not checked", ""];
    if (!mirror.ready) return [STATES["mirror-not-ready"], "warn"];
    if (mirror.process === "silent") return [`Mirror: not reporting, copied ${age(mirror, "records")}`, "warn"];
    return [`Mirror: ready, ${age(mirror, "records")}`, this.result.replicasChecked && mirror.process === "running" ? "good" : ""];
  }

  /** Worst first. @param {Partition[]} partitions All of one topic, or one. @returns {Label[]} */
  labels(partitions, isCopy = false) {
    const [{ topic, partitionIndex } = { topic: "", partitionIndex: -1 }, state] = [partitions[0], healthOf(partitions)];
    const marks = this.marks.get(topic)?.filter(({ partition }) => partitions.length > 1 || partition < 0 || partition === partitionIndex) ?? [];
    const labels = marks.map(({ label }) => label);
    if (state !== "In sync") labels.push([state, state === "Offline" ? "bad" : "warn"]);
    if (isCopy) labels.push(this.copyLabel(topic));
    if (!labels.length) labels.push([state, this.result.replicasChecked ? "good" : ""]);
    const seen = new Set();
    return labels.sort((a, b) => Number(b[1] === "bad") - Number(a[1] === "bad")).filter(([text]) => !seen.has(text) && seen.add(text));
  }
}

/** Sorts by severity, and a filter finds the problems' names. @template T @param {(row: T) => Label[]} labelsOf @returns {Column<T>} */
export function stateColumn(labelsOf) {
  const names = new Map(Object.entries(STATES).map(([name, state]) => [state, name]));
  /** @param {Label} label */
  const key = ([text, tone]) => `${{ bad: "!", warn: "?" }[tone] ?? "~"} ${names.get(text) ?? ""} ${text}`;
  /** @param {Label} label */
  const show = ([text, tone]) => Object.assign(pill(text, tone), text === "In sync" && !tone ? { title: "Not checked for other problems" } : {});
  return ["State", (row) => labelsOf(row).map(key).join(" "), (row) => h("span", "pills", ...labelsOf(row).map(show))];
}

/** Keeps the selection if nothing has changed, and otherwise what the user has folded or unfolded. @param {HTMLElement} parent @param {Child[]} children */
export function update(parent, ...children) {
  const toggled = [...parent.querySelectorAll("details")].filter((fold) => fold.open !== (fold.dataset.open === "true"));
  const before = new Map(toggled.map((fold) => [fold.dataset.key, fold.open]));
  const next = h("div", "", ...children);
  for (const fold of next.querySelectorAll("details")) {
    fold.dataset.open = String(fold.open);
    fold.open = before.get(fold.dataset.key) ?? fold.open;
  }
  const merge = (/** @type {Node} */ old, /** @type {Node} */ now) => {
    const [olds, nows] = [[...old.childNodes], [...now.childNodes]];
    for (const extra of olds.slice(nows.length)) extra.remove();
    nows.forEach((child, i) => {
      if (!olds[i]) old.appendChild(child);
      else if (olds[i].cloneNode().isEqualNode(child.cloneNode())) merge(olds[i], child);
      else olds[i].replaceWith(child);
    });
  };
  merge(parent, next);
}

/** @param {string} key @param {string} className @param {Child[]} title @param {Child[]} children */
function folded(key, className, title, ...children) {
  const element = h("details", className, h("summary", "", ...title), ...children);
  element.dataset.key = key;
  return element;
}

/** Advice that the first finding has given is not repeated. @param {Finding} finding @param {Finding} [first] */
export function findingOf({ text, facts, choices }, first, risk = "") {
  const own = choices.filter((choice) => !first?.choices.some((given) => given.text === choice.text && given.command === choice.command));
  return h("div", "finding", h("p", "subject", ...prose(text)), ...facts.map((fact) => h("p", "", ...prose(fact))),
    risk && h("p", "muted", "Records at risk: ", ...prose(risk)),
    ...own.flatMap((choice) => [h("p", "", ...prose(choice.text)), choice.command ? h("code", "command", choice.command) : ""]));
}

/** What a folded problem says about its place. @param {Problem} problem @param {string[]} topics */
function extentOf({ count: total, affected, examples, nodes }, topics) {
  const ids = [...new Set(nodes)].sort((a, b) => a - b);
  if (ids.length && !affected.length) return ids.length > TOPICS_SHOWN ? counted(ids.length, "node") : `node${ids.length > 1 ? "s" : ""} ${ids.join(", ")}`;
  const partitions = new Set(affected.filter(([, index]) => index >= 0).map(([topic, index]) => `${topic} ${index}`)).size;
  if (total > affected.length) return total > 1 ? counted(total, "finding") : /^(node|broker|controller) \d+/i.exec(examples[0].text)?.[0] ?? "";
  return `${partitions ? `${counted(partitions, "partition")} of ` : ""}${topics.length > 1 ? counted(topics.length, "topic") : topics[0]}`;
}

/** @param {Problem} problem @param {boolean} ofTopic The page is that of the only affected topic. @param {boolean} open */
function problemOf(problem, ofTopic, open) {
  const { name, severity, count: total, summary, risk, examples, affected } = problem;
  const topics = [...new Set(affected.map(([topic]) => topic))];
  const links = topics.slice(0, TOPICS_SHOWN).flatMap((topic) => [", ", link("topic", topic)]).slice(1);
  if (topics.length > TOPICS_SHOWN) links.push(" and ", h("a", { href: url("topics", { q: name }) }, `${count(topics.length - TOPICS_SHOWN)} more`));
  const [first, ...others] = examples;
  const key = name || (summary ?? first.text.replace(/\d/g, ""));
  const element = folded(key, `problem ${severity}`, [pill(severity === "error" ? "Error" : "Note", TONES[severity]), " ", name && h("strong", "", name), " ",
    h("span", "", ...prose(summary ?? first.text)), " ", h("span", "muted extent", extentOf(problem, topics))],
  !ofTopic && topics.length ? h("p", "", "Affects ", ...links, ".") : "", findingOf(summary ? first : { ...first, text: "" }, undefined, risk),
  total > 1 ? folded(`${key} others`, "", [`${count(total - 1)} more`], ...others.map((finding) => findingOf(finding, first)),
    total > examples.length ? h("p", "muted", ...prose("The page of each topic, or `dohle repair --json`, has the rest.")) : "") : "");
  element.open = open;
  return element;
}

/** Errors are unfolded. So is the first note, which is the likely cause of the others, and all if there are few. @param {Problem[]} problems */
export const problemList = (problems, ofTopic = false) => (problems.length
  ? h("section", { className: "card problems", ariaLabel: "Problems" },
    ...problems.map((problem, i) => problemOf(problem, ofTopic, problems[i - 1]?.severity !== "note" || problems.length <= 2))) : "");

/** @param {string[]} gaps */
export const notChecked = (gaps = []) => (gaps.length ? h("p", "notice unchecked", h("strong", "", "Not checked: "), `${gaps.join("; ").replace(/\.$/, "")}.`) : "");

/** Shows the problems of one name on a page. @param {Page} page @param {string} name @param {(check: Check) => unknown} [show] */
export function watchProblem(page, name, show) {
  const [check, box] = [new Check(), h("div", "", h("p", "muted", "Checking for problems…"))];
  check.watch(page.root.appendChild(h("div", "", box)), () => {
    update(box, problemList(check.result.problems.filter((problem) => problem.name === name)), notChecked(check.result.notChecked));
    show?.(check);
  });
}

/** When the standby last had all of this part. @param {Mirror} mirror @param {string} part */
function age(mirror, part) {
  const ms = mirror.ageMs[part];
  if (ms === undefined) return "Excluded";
  if (ms === null) return "Unknown";
  return `${duration(Math.max(1, ms / 1000))} ago`;
}

/** A copy is ready for some minutes after its mirror has stopped, but no longer green. @param {Mirror} mirror */
const readiness = (mirror) => (mirror.ready ? pill("Ready", mirror.process === "running" ? "good" : "") : pill("Not ready", "warn"));
/** @param {Mirror} mirror @returns {Label} */
const processOf = (mirror) => PROCESSES[mirror.process ?? ""] ?? ["Unknown", ""];

/** @param {Mirror} mirror */
export const mirrorTiles = (mirror) => tiles({ "Mirror state": mirror.state, "Mirror process": pill(...processOf(mirror)), Failover: readiness(mirror),
  ...Object.fromEntries(Object.entries(PARTS).map(([part, title]) => [`${title} copied`, age(mirror, part)])) });

/** @param {Page} page */
export function mirrors(page) {
  heading(page, "Mirrors");
  /** @type {Column<Mirror>[]} */
  const columns = [["Topic", (m) => m.topic, (m) => (m.hasCopy ? link("topic", m.topic) : m.topic)], ["State", (m) => m.state],
    ["Process", (m) => processOf(m)[0], (m) => pill(...processOf(m))], ["Failover", (m) => (m.ready ? "Ready" : "Not ready"), readiness]];
  for (const [part, title] of Object.entries(PARTS)) columns.push([`${title} copied`, (m) => m.ageMs[part] ?? Number.MAX_VALUE, (m) => age(m, part)]);
  const list = h("div");
  /** @type {ReturnType<typeof tableView<Mirror>> | undefined} */
  let view;
  watchProblem(page, "mirror-not-ready", ({ result }) => {
    if (result.mirrors && view?.rows.length) return view.show(result.mirrors);
    view = result.mirrors ? tableView(result.mirrors, columns, "There are no mirror topics that you may describe.", page) : undefined;
    return list.replaceChildren(view ? card("", view.element) : notice("The state of the mirror topics is unknown.", "warn"));
  });
  page.root.append(list);
}
