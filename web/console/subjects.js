// The subjects of the schema registry, one subject, and the differences between two of its versions.
import { call, gather, incomplete, isDenied, metadata } from "./api.js";
import { diff, marked } from "./diff.js";
import { FORMATS, indentJson } from "./fields.js";
import { onAnyTopic, refusal } from "./permissions.js";
import { area, button, card, choice, confirmation, count, deleteButton, empty, explainDisabled, field, form, go, h, heading, link, notice, pairs, poll, pollTable,
  previewDialog, table, tableView, tabs, tiles, unless, url } from "./ui.js";
/** @import {Line} from "./diff.js" */
/** @import {Page} from "./ui.js" */
/** @typedef {{name: string, subject: string, version: number}} Reference */
/** @typedef {{subject: string, version: number, id: number, schema: string, schemaType?: string, references?: Reference[],
 *   metadata?: object, ruleSet?: object}} Version */

const SUBJECTS_MAX = 100000;
const DETAILED_VERSIONS = 20;
const CONTEXT_LINES = 8;
const PAUSE_MS = 30000;
const INVALID = "Invalid schema: "; // The check reports a syntax error as an incompatibility.
const NO_REGISTRY = "This node has no schema registry. Set dohle.registry.listener on a broker and open its console, or set dohle.console.schema.registry.url.";

/** @param {string} what @param {string} subject @param {number} [version] */
async function read(what, subject, version) {
  const { result } = await call("registry", { read: what, subject, version });
  if (result === null) throw new Error(NO_REGISTRY);
  return result;
}

/** @param {unknown} error */
const isNotFound = (error) => error instanceof Error && /not found/i.test(error.message);
/** @param {Version} version */
const typeOf = ({ schemaType }) => FORMATS[(schemaType ?? "AVRO").toLowerCase()] ?? String(schemaType);
/** @param {string} subject */
const contextOf = (subject) => /^:\.[^:]*:/.exec(subject)?.[0] ?? "";
/** @param {string} id @param {number} version */
const versionLink = (id, version) => h("a", { href: url("subject", { id, version: String(version) }) }, String(version));
/** @param {string} text */
const linesOf = (text) => (indentJson(text) ?? text).split(/\r?\n/);

/** Each line is an element of its own, so that h() escapes its invisible characters. @param {Line[]} lines */
function listing(lines, className = "") {
  const element = h("pre", { className: `lines ${className}`, tabIndex: 0 });
  for (const { mark, text } of lines) {
    const shown = text.replaceAll("\t", "    ");
    element.append(mark === " " ? h("span", "", shown) : h(mark === "+" ? "ins" : "del", mark === "+" ? "good" : "bad", shown));
  }
  return element;
}

/** Parses lines of NAME=SUBJECT:VERSION. A subject in a context has colons of its own. @param {string} text @returns {Reference[]} */
const parseReferences = (text) => pairs(text).map(({ key, value }) => {
  const [, target, version] = /^(.+):(\d+)$/.exec(value.trim()) ?? [];
  if (!target) throw new Error(`Expected NAME=SUBJECT:VERSION, not "${key}=${value}".`);
  return { name: key, subject: target, version: Number(version) };
});

/** The description in a message of the compatibility check, if it has one. @param {string} message */
const reasonOf = (message) => /description:'(.*)'}$/s.exec(message)?.[1] ?? message;

/** @param {string} id Empty to ask for the subject. @param {Version} [latest] The version to start from. */
function registerDialog(id, latest) {
  const [text, known] = [area("Schema", "schema", latest ? linesOf(latest.schema).join("\n") : ""), latest?.references ?? []];
  Object.assign(text.querySelector("textarea") ?? {}, { rows: 10, required: true });
  const referred = area("References, one NAME=SUBJECT:VERSION per line", "references", known.map((row) => `${row.name}=${row.subject}:${row.version}`).join("\n"));
  Object.assign(referred.querySelector("textarea") ?? {}, { rows: 2 });
  previewDialog("Register schema", [h("div", "halves", field("Subject", "subject", { required: true, value: id, readOnly: Boolean(id), placeholder: "orders-value" }),
    choice("Type", "type", [FORMATS.avro, FORMATS.protobuf, FORMATS.json], latest && typeOf(latest))), text, referred], async (values) => {
    const schemaType = Object.keys(FORMATS).find((name) => FORMATS[name] === values.type)?.toUpperCase();
    const candidate = { subject: values.subject.trim(), schemaType, schema: values.schema.replaceAll("\r\n", "\n"), references: parseReferences(values.references) };
    const { result } = await call("registry", { change: "check", ...candidate });
    const invalid = result.messages?.find((/** @type {string} */ message) => message.startsWith(INVALID));
    if (invalid) return [notice(`This is not a valid ${values.type} schema.`), listing(marked(" ", invalid.slice(INVALID.length).split("\n")))];
    if (!result.is_compatible) return [notice(`The schema is not compatible with ${candidate.subject}.`), listing(marked(" ", (result.messages ?? []).map(reasonOf)))];
    const isNew = await read("versions", candidate.subject).then(() => false, isNotFound);
    return [isNew ? notice(`There is no subject "${candidate.subject}" yet, so the schema was compared with nothing. This creates the subject.`, "warn")
      : h("p", "", `The schema is compatible with ${candidate.subject}. If the subject has it already, it keeps its version and id.`),
      confirmation("", "Register", async () => {
        const { version } = (await call("registry", { change: "register", ...candidate })).result;
        go(url("subject", { id: candidate.subject, ...version ? { version: String(version) } : {} }));
      })];
  });
}

/** Why the user may not change the subject. @param {string} id @returns {Promise<(operation: "Write" | "Delete") => string>} */
async function refusalOf(id) {
  const { topic, refusal: always } = await read("permissions", id);
  const operations = always ? -1 : await metadata([topic]).then(({ topics }) => topics[0].topicAuthorizedOperations, () => -1);
  return (operation) => always || refusal(operations, `the topic ${topic}`)(operation);
}

/** @param {string} id @param {number[]} numbers Ascending. @param {number} version The one that is shown. */
async function subjectActions(id, numbers, version) {
  const refused = await refusalOf(id);
  const kept = "Consumers still find a deleted schema by its id. Producers that look it up by its subject fail.";
  /** @param {{version?: number}} part */
  const remove = async (part) => {
    await call("registry", { change: "delete", subject: id, ...part });
    go(part.version && numbers.length > 1 ? url("subject", { id }) : "#/subjects");
  };
  const register = async () => registerDialog(id, await read("version", id, numbers.at(-1)).catch(() => undefined));
  return [unless(refused("Write"), button("Register schema", register, "primary")),
    unless(refused("Delete"), deleteButton(`version ${version}`, `Version ${version} of ${id} will be deleted. ${kept}`, "delete", () => remove({ version }))),
    unless(refused("Delete"), deleteButton("subject", `All versions of ${id} will be deleted. ${kept}`, id, () => remove({})))];
}

/** @returns {Promise<string[]>} */
async function listSubjects() {
  /** @type {Set<string>} */
  const names = new Set();
  let offset = 0;
  while (offset < SUBJECTS_MAX) {
    const { result, next } = await call("registry", { read: "subjects", offset });
    for (const name of result ?? []) names.add(name);
    offset = next ?? Infinity;
  }
  if (offset !== Infinity) incomplete(`only the first ${count(SUBJECTS_MAX)} subjects were read`);
  return [...names];
}

/** @param {Page} page */
export async function subjects(page) {
  const actions = h("div", "toolbar");
  heading(page, "Subjects", actions);
  const { result } = await call("registry", { read: "permissions", subject: "any" });
  if (result === null) return page.root.append(card("", empty(NO_REGISTRY)));
  actions.append(unless(result.refusal || await onAnyTopic("Write"), button("Register schema", () => registerDialog(""), "primary")));
  explainDisabled(page);
  return pollTable(page.root.appendChild(card("")), tableView(/** @type {string[]} */ ([]), [["Subject", (name) => name, (name) => link("subject", name)]],
    "There are no subjects that you may read.", page), listSubjects, PAUSE_MS);
}

/** @param {Version} version */
function references(version) {
  /** A name without a context is in that of the schema that refers to it. @param {Reference} row */
  const target = (row) => (contextOf(row.subject) ? "" : contextOf(version.subject)) + row.subject;
  return card("References", table(version.references ?? [], [["Name", (row) => row.name],
    ["Subject", target, (row) => link("subject", target(row))], ["Version", (row) => row.version, (row) => versionLink(target(row), row.version)],
  ], "This version refers to no other schema."));
}

/** @param {Page} page @param {string} id @param {number[]} numbers Ascending. */
async function versionsTab(page, id, numbers) {
  /** @type {Version} */
  const shown = await read("version", id, Number(page.query.get("version") ?? numbers.at(-1)));
  const others = numbers.slice(-DETAILED_VERSIONS).filter((number) => number !== shown.version);
  const [[level], loaded] = await Promise.all([gather([read("level", id).then((name) => [name])]),
    gather(others.map(async (number) => [await read("version", id, number)]))]);
  /** @type {Map<number, Version>} */
  const known = new Map([shown, ...loaded].map((version) => [version.version, version]));
  /** @param {(version: Version) => string} show @returns {(number: number) => string} */
  const detail = (show) => (number) => {
    const version = known.get(number);
    return version ? show(version) : "–";
  };
  return [tiles({ Version: String(shown.version), "Schema id": String(shown.id), Type: typeOf(shown), Compatibility: level ?? "–" }),
    h("div", "columns", card(`Schema of version ${shown.version}`, listing(marked(" ", linesOf(shown.schema)))), h("div", "",
      card("Versions", table(numbers, [["Version", (number) => number, (number) => versionLink(id, number)],
        ["Schema id", detail((version) => String(version.id))], ["Type", detail(typeOf)],
        ["", () => "", (number) => (number === numbers[0] ? "" : h("a", { href: url("subject", { id, tab: "Differences", to: String(number) }) }, "Changes"))],
      ], "The versions could not be listed.")), references(shown)))];
}

/** What belongs to a version beside its text. @param {Version} version */
const propertiesOf = (version) => [`Type: ${typeOf(version)}`,
  ...(version.references ?? []).map((row) => `Reference ${row.name}: ${row.subject}, version ${row.version}`),
  ...Object.entries({ Metadata: version.metadata, Rules: version.ruleSet }).flatMap(([name, value]) =>
    (value ? `${name}: ${JSON.stringify(value, null, 2)}`.split("\n") : []))];

/** Replaces each long run of unchanged lines by a count. @param {Line[]} lines */
function shortened(lines) {
  const near = lines.map((_, i) => lines.slice(Math.max(0, i - CONTEXT_LINES), i + CONTEXT_LINES + 1).some(({ mark }) => mark !== " "));
  return lines.flatMap((line, i) => {
    if (near[i]) return [line];
    if (i > 0 && !near[i - 1]) return [];
    const end = near.indexOf(true, i);
    const hidden = (end < 0 ? lines.length : end) - i;
    return hidden === 1 ? [line] : marked(" ", [`⋯ ${count(hidden)} unchanged lines`]);
  });
}

/** @param {string} title @param {string[]} before @param {string[]} after */
function changes(title, before, after) {
  const { lines, coarse } = diff(before, after);
  if (lines.every(({ mark }) => mark === " ")) return card(title, empty("No differences."));
  return card(title, coarse ? notice("The changed part is too long to compare by line, and is shown whole.", "warn") : "", listing(shortened(lines), "diff"));
}

/** @param {Page} page @param {string} id @param {number[]} numbers Ascending. */
async function differencesTab(page, id, numbers) {
  const to = Number(page.query.get("to") ?? numbers.at(-1));
  const from = Number(page.query.get("from") ?? numbers.findLast((number) => number < to) ?? to);
  const options = numbers.map(String);
  /** @type {Version[]} */
  const [before, after] = await Promise.all([from, to].map((number) => read("version", id, number)));
  return [card("", h("div", "inline", form([choice("From version", "from", options, String(from)), choice("To version", "to", options, String(to))],
    "Compare", (values) => go(url("subject", { id, tab: "Differences", ...values }))))),
  changes(`Schema, from version ${from} (id ${before.id}) to ${to} (id ${after.id})`, linesOf(before.schema), linesOf(after.schema)),
  changes("Type, references, metadata and rules", propertiesOf(before), propertiesOf(after))];
}

/** @param {Page} page */
export function subject(page) {
  const id = page.query.get("id") ?? "";
  const tab = page.query.get("tab") ?? "Versions";
  const [actions, status, content] = [h("div", "toolbar"), h("div"), h("div")];
  heading(page, id, actions);
  page.root.append(tabs("subject", id, ["Versions", "Differences"], tab), status, content);
  let shown = "";
  /** An unchanged page keeps its selection and the order of its tables. @param {number[]} numbers @param {HTMLElement[]} parts */
  const show = async (numbers, parts) => {
    const text = JSON.stringify([numbers, ...parts.map((part) => part.textContent)]);
    if (text === shown) return;
    actions.replaceChildren(...numbers.length ? await subjectActions(id, numbers, Number(page.query.get("version") ?? numbers.at(-1))) : []);
    explainDisabled(page);
    content.replaceChildren(...parts);
    shown = text;
  };
  return poll(status, PAUSE_MS, async () => {
    let unlisted;
    try {
      /** @type {number[]} */
      const numbers = await read("versions", id).catch((error) => {
        if (!page.query.has("version")) throw error; // A user may read a version that an own schema refers to, but not its subject.
        unlisted = error;
        return [];
      });
      numbers.sort((a, b) => a - b);
      await show(numbers, await (tab === "Differences" ? differencesTab : versionsTab)(page, id, numbers));
    } catch (error) {
      if (isDenied(error) || isNotFound(error)) await show([], []);
      throw error;
    }
    if (unlisted) throw unlisted;
  });
}
