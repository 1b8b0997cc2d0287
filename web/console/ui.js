// Building blocks of the pages. Strings always become text nodes; nothing is parsed as HTML.
import { incomplete, isDenied, sleep, task } from "./api.js";

/** @typedef {Node | string} Child */
/** @typedef {{root: HTMLElement, query: URLSearchParams}} Page `root` is detached when the user leaves. */
/** @typedef {(values: Record<string, string>) => unknown} Submit */
/**
 * A title, the value to sort and filter by, and optionally how to show it.
 * @template T @typedef {[string, (row: T) => string | number, ((row: T) => Child)?]} Column
 */

const PAGE_ROWS = 50;
export const LIST_PAUSE_MS = 5000;
const numbers = new Intl.NumberFormat("en", { maximumFractionDigits: 1 });
const collator = new Intl.Collator("en", { numeric: true });

/** Escapes characters that are invisible or reorder their neighbours, as the command line does. @param {string} text */
const visible = (text) => text.replace(/[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu, (character) =>
  ({ "\t": "\\t", "\n": "\\n", "\r": "\\r" })[character] ?? `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`);

/**
 * @template {keyof HTMLElementTagNameMap} K
 * @param {K} tag @param {string | Partial<HTMLElementTagNameMap[K]>} properties A string is the class. @param {Child[]} children
 */
export function h(tag, properties = {}, ...children) {
  const element = document.createElement(tag);
  Object.assign(element, typeof properties === "string" ? { className: properties } : properties);
  element.append(...children.map((child) => (typeof child === "string" && tag !== "pre" ? visible(child) : child)));
  return element;
}

/** @param {number} value */
export const count = (value) => (Number.isFinite(value) ? numbers.format(value) : "–");

/** @param {number} bytes */
export function size(bytes) {
  const power = Math.min(4, Math.floor(Math.log10(Math.max(bytes, 1)) / 3));
  return bytes >= 0 ? `${count(bytes / 1000 ** power)} ${["B", "kB", "MB", "GB", "TB"][power]}` : "–";
}

/** In the largest unit of which it has two. @param {number} seconds */
export function duration(seconds) {
  const [unit, step] = Object.entries({ days: 86400, h: 3600, min: 60 }).find(([, length]) => seconds >= 2 * length) ?? ["s", 1];
  return `${count(Math.round(seconds / step))} ${unit}`;
}

/** Local time; the tooltip has UTC. @param {number} ms */
export function time(ms) {
  const date = new Date(ms);
  if (ms < 0) return "–";
  return Number.isNaN(date.getTime()) ? `${ms} ms` : h("time", { title: date.toJSON() }, date.toLocaleString("sv"));
}

/** @param {number} byte */
export const hex = (byte) => byte.toString(16).padStart(2, "0");
/** @param {string} path @param {Record<string, string>} query */
export const url = (path, query) => `#/${path}?${new URLSearchParams(query)}`;
/** @param {string} path @param {string | number} id */
export const link = (path, id) => h("a", { href: url(path, { id: String(id) }) }, String(id) || "(empty)");
/** @param {string} text */
export const pill = (text, tone = "") => h("span", `pill ${tone}`, text);
/** @param {string} text */
export const empty = (text) => h("p", "nothing", text);
/** The message may have several lines. @param {unknown} error */
export const notice = (error, tone = "bad") => h("p", { className: `notice ${tone}`, role: "alert" },
  ...(error instanceof Error ? error.message : String(error)).split("\n").flatMap((line, i) => (i ? [" ", h("br"), line] : [line])));
/** The lines of a task's `errors`. @param {string} text */
export const warnings = (text) => text.split("\n").filter(Boolean).map((line) => notice(`Warning: ${line.replace(/(?<![.?])$/, ".")}`, "warn"));
/** @param {string} title @param {Child[]} children */
export const card = (title, ...children) => h("section", "card", title && h("h2", "", title), ...children);
/** @param {string} text @param {() => unknown} onclick */
export const button = (text, onclick, className = "") => h("button", { type: "button", onclick, className }, text);
/** @param {Record<string, Child | number>} figures */
export const tiles = (figures) => h("dl", "tiles", ...Object.entries(figures).map(([name, value]) =>
  h("div", "", h("dt", "", name), h("dd", "", typeof value === "number" ? count(value) : value))));
export const refresh = () => dispatchEvent(new Event("refresh"));

/** Disables the button if there is a reason. @param {string} reason @param {HTMLButtonElement} element */
export const unless = (reason, element) => Object.assign(element, { disabled: Boolean(reason), title: reason });

/** Says below the heading why its buttons are disabled, because a touch screen has no tooltips. @param {Page} page */
export function explainDisabled(page) {
  const header = page.root.querySelector("header");
  const reasons = new Set([...header?.querySelectorAll("button") ?? []].map((element) => element.title).filter(Boolean));
  header?.querySelector(".reasons")?.remove();
  if (reasons.size) header?.append(h("p", "muted reasons", [...reasons].join(" ")));
}

/** @param {string} hash */
export function go(hash) {
  if (location.hash !== hash) history.pushState(null, "", hash);
  refresh();
}

/** @param {Page} page @param {string} title @param {Child[]} actions */
export function heading(page, title, ...actions) {
  if (page.root.isConnected) document.title = `${title} · ${document.querySelector("#cluster")?.textContent || "Dohle"}`;
  page.root.prepend(h("header", "", h("h1", "", title), ...actions));
  explainDisabled(page);
}

/** @param {string} path @param {string} id @param {string[]} names @param {string} current */
export const tabs = (path, id, names, current) => h("nav", "tabs", ...names.map((tab) =>
  h("a", { href: url(path, { id, tab }), ariaCurrent: tab === current ? "page" : null }, tab)));

/** A card whose failure leaves the rest of the page usable. @param {Page} page @param {string} title @param {() => Promise<Child>} load */
export async function section(page, title, load) {
  page.root.appendChild(card(title)).append(await load().catch((error) => notice(error, "warn")));
}

/** The readings in progress, each known by an element of its page. @type {Set<HTMLElement>} */
const readings = new Set();
/** The warnings of incomplete(), with the readings that may have caused each. @type {Map<string, {warning: HTMLElement, causes: Set<HTMLElement>}>} */
const gaps = new Map();

addEventListener("incomplete", (event) => {
  const { message } = /** @type {ErrorEvent} */ (event);
  for (const [known, { warning }] of gaps) if (!warning.isConnected) gaps.delete(known);
  const warning = gaps.get(message)?.warning ?? notice(`Some figures may be missing: ${message}`, "warn");
  gaps.set(message, { warning, causes: new Set(readings) });
  if (!warning.isConnected) document.querySelector("main > header")?.after(warning);
});

/** Removes a warning when none of its possible causes is left. @param {HTMLElement} reading @param {Iterable<{causes: Set<HTMLElement>}>} among */
function acquit(reading, among) {
  const cleared = new Set([...among].filter(({ causes }) => causes.delete(reading) && !causes.size));
  for (const gap of gaps.values()) if (cleared.has(gap)) gap.warning.remove();
}

/** A warning from before `run` that it does not repeat is no longer this reading's. @param {HTMLElement} reading @param {() => Promise<unknown>} run */
async function read(reading, run) {
  const earlier = [...gaps.values()];
  readings.add(reading);
  try {
    await run();
  } finally {
    readings.delete(reading);
    acquit(reading, reading.isConnected ? earlier : gaps.values());
  }
}

/**
 * Runs `update` now, and then repeatedly while `element` is shown. Errors appear in the element, and meanwhile nothing on the page is green.
 * @param {HTMLElement} element @param {number | (() => number)} ms @param {() => Promise<unknown>} update
 */
export async function poll(element, ms, update) {
  const status = element.appendChild(h("div"));
  let denied = false; // Each further attempt would add a line to the audit log.
  let readMs = 0;
  const once = () => read(status, update).then(() => {
    readMs = Date.now();
    status.replaceChildren();
  }, (error) => {
    denied = isDenied(error);
    const warning = notice(error, "warn");
    if (readMs) warning.append(" ", h("br"), h("span", "outdated", "Last read at ", time(readMs), "."));
    status.replaceChildren(warning);
  });
  await once();
  void (async () => {
    const pause = () => sleep(typeof ms === "number" ? ms : ms());
    while (!denied && await pause().then(() => element.isConnected)) if (!document.hidden) await once();
    acquit(status, gaps.values());
  })();
}

const SLOW_BROKER_MS = 500;

/**
 * Calls `show` when all parts have arrived, or else after a short wait and again for each late one.
 * @param {HTMLElement} element @param {Promise<unknown>[]} parts @param {(complete: boolean) => void} show
 */
async function showParts(element, parts, show) {
  let [left, shown] = [parts.length, false];
  const all = Promise.all(parts.map(async (part) => {
    await part.catch((error) => element.isConnected && incomplete(error.message));
    left--;
    if (shown) show(left === 0);
  }));
  await Promise.race([sleep(SLOW_BROKER_MS), all]);
  shown = true;
  show(left === 0);
  await all;
}

/**
 * A table of what several brokers send, which is read again while it is shown. It does not wait long for a slow broker, whose part appears when it arrives.
 * @template T @param {HTMLElement} parent @param {Table<T>} view @param {number | (() => number)} ms
 * @param {() => Promise<Promise<unknown>[]>} start Returns the parts of one reading. A part's failure becomes a warning on the page.
 * @param {() => T[]} rows @returns {Promise<void>}
 */
export function pollParts(parent, view, ms, start, rows) {
  const [status, element] = [parent.appendChild(h("div")), parent.appendChild(h("div"))];
  return new Promise((resolve) => {
    void poll(status, ms, async () => showParts(element, await start(), (complete) => {
      view.show(rows());
      if (!element.firstChild) element.append(card("", view.element));
      if (element.ariaBusy !== "false") element.ariaBusy = String(!complete);
      resolve();
    })).then(resolve);
  });
}

/**
 * A table that is read again while it is shown. It goes if the permission does.
 * @template T @param {HTMLElement} parent @param {Table<T>} view @param {() => Promise<T[]>} rows
 */
export function pollTable(parent, view, rows, ms = LIST_PAUSE_MS) {
  const [status, element] = [parent.appendChild(h("div")), parent.appendChild(h("div"))];
  return poll(status, ms, async () => {
    view.show(await rows().catch((error) => {
      if (isDenied(error)) element.replaceChildren();
      throw error;
    }));
    if (!element.firstChild) element.append(view.element);
  });
}

/** A sortable table that renders one page of rows at a time. @template T */
export class Table {
  /** @type {T[]} */
  rows = [];
  start = 0;
  pageRows = PAGE_ROWS;
  filter = "";
  /** Of the filter; shown unless the table is empty. @type {HTMLInputElement | undefined} */
  input;
  body = h("tbody");
  range = h("span", "muted");
  previous = button("Previous", () => this.render(this.start - this.pageRows));
  next = button("Next", () => this.render(this.start + this.pageRows));
  pager = h("div", "toolbar", this.previous, this.next, this.range);

  /** @param {Column<T>[]} columns @param {string} emptyText */
  constructor(columns, emptyText, direction = 1) {
    this.columns = columns;
    this.emptyText = emptyText;
    this.order = { column: 0, direction };
    this.heads = columns.map(([title], column) => h("th", { scope: "col" }, title && button(title, () => {
      this.order = { column, direction: this.order.column === column ? -this.order.direction : 1 };
      this.render(0);
    })));
    this.pager.hidden = true;
    this.element = h("div", "", h("div", "overflow", h("table", "rows stacked", h("thead", "", h("tr", "", ...this.heads)), this.body)), this.pager);
  }

  /** @param {T[]} rows */
  show(rows) {
    this.rows = rows;
    if (this.input) this.input.hidden = !rows.length;
    this.render(this.start < rows.length ? this.start : 0);
    return this.element;
  }

  /** @param {number} start */
  render(start) {
    const { column, direction } = this.order;
    const rows = this.rows
      .filter((row) => !this.filter || this.columns.some(([, value]) => String(value(row)).toLowerCase().includes(this.filter)))
      .map((row) => ({ row, key: this.columns[column][1](row) }))
      .sort((a, b) => (typeof a.key === "string" ? collator.compare(a.key, String(b.key)) : (a.key || 0) - Number(b.key || 0)));
    if (direction < 0) rows.reverse();
    this.start = start;
    this.heads.forEach((head, i) => { head.ariaSort = i === column ? ["descending", "ascending"][Number(direction > 0)] : null; });
    const body = h("tbody", "", ...rows.slice(start, start + this.pageRows).map(({ row }) => h("tr", "", ...this.columns.map(([title, valueOf, show], i) => {
      const value = valueOf(row);
      this.heads[i].className = i > 0 && typeof value === "number" ? "number" : "";
      const cell = h("td", this.heads[i].className, show?.(row) ?? (typeof value === "number" ? count(value) : value));
      cell.dataset.label = title; // Shown on a narrow screen, where each row is a block.
      return cell;
    }))));
    if (!rows.length) body.append(h("tr", "", h("td", { colSpan: this.columns.length }, empty(this.rows.length ? "Nothing matches the filter." : this.emptyText))));
    if (!body.isEqualNode(this.body)) this.body.replaceChildren(...body.children); // A poll must not take the focus away.
    this.pager.hidden = rows.length <= this.pageRows;
    this.previous.disabled = start === 0;
    this.next.disabled = start + this.pageRows >= rows.length;
    this.range.textContent = `${count(start + 1)}–${count(Math.min(rows.length, start + this.pageRows))} of ${count(rows.length)}`;
  }
}

/** @template T @param {T[]} rows @param {Column<T>[]} columns @param {string} emptyText @param {Page} [page] Adds a filter that is kept in its URL. */
export function tableView(rows, columns, emptyText, page) {
  const view = new Table(columns, emptyText);
  if (page) {
    const input = h("input", { type: "search", placeholder: "Filter (press /)", ariaLabel: "Filter", value: page.query.get("q") ?? "" });
    input.oninput = () => {
      page.query.set("q", input.value);
      history.replaceState(null, "", `${location.hash.split("?")[0]}?${page.query}`);
      view.filter = input.value.toLowerCase();
      view.render(0);
    };
    view.filter = input.value.toLowerCase();
    view.input = input;
    view.element.prepend(input);
  }
  view.show(rows);
  return view;
}

/** The element of a tableView(). @template T @param {T[]} rows @param {Column<T>[]} columns @param {string} emptyText @param {Page} [page] */
export const table = (rows, columns, emptyText, page) => tableView(rows, columns, emptyText, page).element;

/** @param {string} label @param {string} name @param {Partial<HTMLInputElement>} properties */
export const field = (label, name, properties = {}) => h("label", "", label, h("input", { name, spellcheck: false, ...properties }));
/** @param {string} label @param {string} name */
export const area = (label, name, value = "") => h("label", "", label, h("textarea", { name, value, rows: 4, spellcheck: false }));
/** @param {string} label @param {string} name @param {string[]} options */
export const choice = (label, name, options, selected = "") =>
  h("label", "", label, h("select", { name }, ...options.map((value) => h("option", { value, selected: value === selected }, value))));

/** @param {Child[]} fields @param {string} action @param {Submit} submit */
export function form(fields, action, submit) {
  const status = h("div");
  const send = h("button", "primary", action);
  const element = h("form", "", ...fields, h("div", "", send), status);
  element.onsubmit = async (event) => {
    event.preventDefault();
    send.disabled = true;
    status.replaceChildren();
    try {
      await submit(Object.fromEntries([...new FormData(element)].map(([name, value]) => [name, String(value)])));
    } catch (error) {
      status.append(notice(error));
    }
    send.disabled = false;
  };
  return element;
}

/** @param {string} title @param {Child[]} children */
export function dialog(title, ...children) {
  const element = h("dialog", { ariaLabel: title }, h("h2", "", title), ...children);
  element.append(button("Close", () => element.close()));
  element.onclose = () => element.remove();
  document.querySelector("main")?.appendChild(element).showModal();
}

/** Runs the action after the user has typed `word`, if there is one. @param {string} word @param {string} action @param {() => Promise<unknown>} run */
export const confirmation = (word, action, run) => form(word ? [field(`Type ${word} to confirm`, "word", { autocomplete: "off", autocapitalize: "none" })] : [], action, (values) => {
  if (word && values.word !== word) throw new Error("The text does not match. Nothing was changed.");
  return run();
});

/** Saves at once, unless a task has warned. @param {string} title @param {string} errors The task's. @param {() => Promise<unknown>} save */
export const saveUnlessWarned = (title, errors, save) => (errors ? dialog(title, ...warnings(errors), confirmation("", "Save anyway", save)) : save());

/** @param {string} kind @param {string} consequence @param {string} word @param {() => Promise<unknown>} remove */
export const deleteButton = (kind, consequence, word, remove) => button(`Delete ${kind}`, () =>
  dialog(`Delete ${kind}`, h("p", "", consequence), confirmation(word, "Delete", remove)), "danger");

/**
 * `plan` returns a preview with its confirmation. Changing a field withdraws it, so that only what is shown can be confirmed.
 * @param {string} title @param {Child[]} fields @param {(values: Record<string, string>) => Promise<Child[]>} plan
 */
export function previewDialog(title, fields, plan) {
  let preview = h("div");
  const withdraw = () => {
    const next = h("div", "preview");
    preview.replaceWith(next);
    return (preview = next);
  };
  const inputs = form(fields, "Preview", async (values) => withdraw().append(...await plan(values)));
  inputs.oninput = withdraw;
  dialog(title, inputs, preview);
}

/** Offers a file for download. @param {string} name @param {BlobPart[]} parts */
export function save(name, parts) {
  const href = URL.createObjectURL(new Blob(parts, { type: "application/octet-stream" }));
  h("a", { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60000);
}

/** A button that is disabled while it works, and shows its error in `status`. @param {string} text @param {HTMLElement} status @param {() => Promise<unknown>} run */
export function taskButton(text, status, run) {
  const element = button(text, async () => {
    element.disabled = true;
    status.replaceChildren();
    await run().catch((error) => status.append(notice(error)));
    element.disabled = false;
  });
  return element;
}

/** Removes the commas of a number that is written as count() does. Other text stays as it is. @param {string} text */
export const ungrouped = (text) => (/^\s*[+-]?[1-9]\d{0,2}(,\d{3})+(\.\d+)?\s*$/.test(text) ? text.replaceAll(",", "").trim() : text);

/** @param {string} typed @param {string} expected Completes "Enter ...". */
export function parseInteger(typed, expected, signed = false) {
  const text = ungrouped(typed);
  if (!(signed ? /^[+-]?\d+$/ : /^\d+$/).test(text.trim()) || !Number.isSafeInteger(Number(text))) throw new Error(`Enter ${expected}.`);
  return Number(text);
}

/**
 * Any time that the commands take, in milliseconds since 1970. Without a zone, it is in the browser's.
 * @param {string} text @param {boolean} anyYear Also one that suggests a wrong unit, which a record can have. @returns {Promise<number>}
 */
export async function readTime(text, anyYear = false) {
  const { ms, lacksZone } = (await task("read-time", { text: ungrouped(text), anyYear })).result;
  return Math.max(0, lacksZone ? Date.parse(new Date(ms).toJSON().slice(0, -1)) : ms);
}

/** Parses lines of NAME=VALUE. @param {string} text */
export const pairs = (text) => text.split(/\r?\n/).filter((line) => line.trim()).map((line) => {
  const at = line.indexOf("=");
  if (at < 1) throw new Error(`Expected NAME=VALUE, not "${line}".`);
  return { key: line.slice(0, at).trim(), value: line.slice(at + 1) };
});
