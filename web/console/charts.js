// Rate plots, drawn by uPlot, and heartbeat timelines.
import { groupBy } from "./api.js";
import { Table, card, empty, h, poll, time } from "./ui.js";

/** @typedef {{lane: string, time: number, kind: "beat" | "change" | "removal", what: string}} Mark */

const WINDOW_MS = 5 * 60 * 1000;
const PAUSE_MS = 5000; // A hidden tab takes no readings.
const COLOURS = ["#3b82d6", "#d9822b"];

/** @param {string} name */
const themed = (name) => () => getComputedStyle(document.body).getPropertyValue(name);

/**
 * Plots how fast counters grow.
 * @param {HTMLElement} parent @param {{title: string, labels: string[], format: (rate: number) => string, intervalMs: number}} options
 * @param {() => Promise<number[]>} read
 */
export function ratePlot(parent, { title, labels, format, intervalMs }, read) {
  const holder = h("div", { role: "img", ariaLabel: title, hidden: true });
  const axis = { stroke: themed("--soft"), grid: { stroke: themed("--line"), width: 1 }, ticks: { show: false } };
  /** @type {(number | null)[][]} */
  const rates = labels.map(() => []);
  /** @type {[number[], ...(number | null)[][]]} */
  const data = [[], ...rates];
  const plot = new uPlot({
    width: 300, height: 170, cursor: { y: false, drag: { x: false } },
    scales: { x: { range: (_, min) => [Math.min(min, Date.now() / 1000 - 20), Date.now() / 1000] }, y: { range: (_, min, max) => [0, Math.max(max * 1.15, 4)] } },
    axes: [{ ...axis, space: 80, size: 28, values: "{HH}:{mm}:{ss}" }, { ...axis, size: 62, values: (_, ticks) => ticks.map(format) }],
    series: [{ class: "hide" }, ...labels.map((label, i) => ({
      label, stroke: COLOURS[i], fill: `${COLOURS[i]}22`, width: 2, points: { show: false },
      value: (/** @type {unknown} */ _, /** @type {number | null} */ rate) => `${format(rate ?? rates[i].at(-1) ?? NaN)}/s`,
    }))],
  }, data, holder);
  new ResizeObserver(() => holder.clientWidth && plot.setSize({ width: holder.clientWidth, height: 170 })).observe(holder);
  for (const name of ["hashchange", "refresh"]) addEventListener(name, () => plot.destroy(), { once: true });
  let previous = labels.map(() => NaN);
  return poll(parent.appendChild(card(title, holder)), intervalMs, async () => {
    const counters = await read();
    const now = Date.now() / 1000;
    const seconds = now - (data[0].at(-1) ?? NaN);
    data[0].push(now);
    counters.forEach((value, i) => rates[i].push(value >= previous[i] ? (value - previous[i]) / seconds : null));
    previous = counters;
    while (data[0][0] < now - WINDOW_MS / 1000) data.forEach((series) => series.shift());
    holder.hidden = false;
    plot.setData(data);
  });
}

/** Time before `sampledSince` is hatched: a gap there is not a missed heartbeat. @param {Mark[]} marks @param {number} now @param {number} sampledSince */
function drawLanes(marks, now, sampledSince) {
  const recent = marks.filter((mark) => mark.time >= now - WINDOW_MS);
  const start = recent.reduce((min, mark) => Math.min(min, mark.time), now - 20000);
  /** @param {number} ms */
  const position = (ms) => `${Math.max(0, 1 + (98 * (ms - start)) / (now - start))}%`;
  const lanes = groupBy(recent, (mark) => mark.lane).sort(([a], [b]) => a.localeCompare(b)).map(([name, own]) =>
    h("div", "lane", h("span", { title: name }, name), h("div", "track", ...own.map((mark) => {
      const element = h("i", { className: mark.kind, title: `${new Date(mark.time).toJSON()} ${mark.what}` });
      element.style.left = position(mark.time);
      return element;
    }))));
  for (const lane of lanes) lane.style.setProperty("--unsampled", position(sampledSince));
  if (!lanes.length) return [empty("No heartbeats in the last five minutes.")];
  return [...lanes, h("div", "lane muted", h("span"), h("div", "axis", time(start), h("span", "", "| heartbeat\u2003● change\u2003◆ removed or fenced\u2003▨ not sampled"), time(now)))];
}

/**
 * Accumulates the marks of repeated readings. A reading that is a string explains why there are none.
 * @param {HTMLElement} parent @param {string} subject @param {() => Promise<{now: number, marks: Mark[]} | string>} read
 */
export function timeline(parent, subject, read) {
  const lanes = h("div");
  /** @type {Table<Mark>} */
  const events = new Table([["Time", (m) => m.time, (m) => time(m.time)], [subject, (m) => m.lane], ["Event", (m) => m.what]], "No events are recorded.", -1);
  /** @type {Map<string, Mark>} */
  const seen = new Map();
  let [sampledSince, sampledAt] = [0, 0];
  events.element.hidden = true;
  return poll(parent.appendChild(card("Heartbeat timeline", lanes, events.element)), 1000, async () => {
    const reading = await read();
    events.element.hidden = typeof reading === "string";
    if (typeof reading === "string") return lanes.replaceChildren(empty(reading));
    if (reading.now - sampledAt > PAUSE_MS) sampledSince = reading.now;
    sampledAt = reading.now;
    for (const [key, mark] of seen) if (mark.time < reading.now - WINDOW_MS) seen.delete(key);
    for (const mark of reading.marks) {
      // Times are converted from a monotonic clock, so two readings may differ by a few milliseconds.
      const keys = [0, -1, 1].map((step) => JSON.stringify([mark.lane, mark.what, Math.round(mark.time / 50) + step]));
      if (!keys.some((key) => seen.has(key))) seen.set(keys[0], mark);
    }
    lanes.replaceChildren(...drawLanes([...seen.values()], reading.now, sampledSince));
    return events.show([...seen.values()].filter((mark) => mark.kind !== "beat"));
  });
}
