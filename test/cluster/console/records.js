// The record browser on three nodes with logins: searches, links, the live tail, downloads and resending.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { browser, options, page } from "./browser.js";
import { click, column, leave, open, see, shot, submit, walk } from "./steps.js";

const START = Date.parse("2026-03-01T12:00Z");
const MINUTE = 60000;
const range = (length) => Array.from({ length }, (_, i) => i);
const parseLines = (text) => text.split("\n").filter(Boolean).map((line) => JSON.parse(line));
const dohle = (words, input) => execFileSync(options.dohle, [...words.split(" "), ...options.client], { input, encoding: "utf8", maxBuffer: 1e8, stdio: "pipe" });
const consume = (topic) => parseLines(dohle(`consume ${topic} --json`));
const write = (topic, records) => dohle(`produce ${topic} --format json -X batch.size=16000`, records.map((record) => JSON.stringify(record)).join("\n"));
const show = (values) => leave(() => submit(values, "Show"));
const status = () => page.locator("main [role=status]").first().textContent();
const idle = () => page.locator("main .card[aria-busy=false]").waitFor();
const isSearch = (request) => request.postData()?.includes('"name":"search"');

function create(topic, partitions, records = [], flags = "") {
  dohle(`topic create ${topic} -p ${partitions} --replication-factor 3${flags}`);
  if (records.length) write(topic, records);
}

async function logIn(user, tab = page, address = options.controller) {
  await tab.goto(`http://${address}/`);
  await tab.evaluate(() => localStorage.clear());
  await tab.reload();
  await tab.locator("[name=user]").fill(user);
  await tab.locator("[name=password]").fill(options.password);
  await tab.locator("[name=mechanism]").selectOption("PLAIN");
  await tab.getByRole("button", { name: "Log in" }).click();
  await tab.getByRole("button", { name: "Log out" }).waitFor();
}

/** A column of all pages of the list. */
async function listed(index) {
  return page.evaluate((n) => {
    const { document } = globalThis;
    const [previous, next] = ["Previous", "Next"].map((name) => [...document.querySelectorAll("main button")].find((button) => button.textContent === name));
    const cells = [];
    while (!previous.disabled) previous.click();
    for (; ; next.click()) {
      cells.push(...[...document.querySelectorAll(`main tbody td:nth-child(${n})`)].map((cell) => cell.textContent));
      if (next.disabled) return cells;
    }
  }, index);
}

async function downloaded() {
  const [download] = await Promise.all([page.waitForEvent("download"), click("Download")]);
  return parseLines(readFileSync(await download.path(), "utf8"));
}

/** 250 orders a minute for 200 minutes. Partition 0 has 60% of them. */
async function prepare() {
  const order = (id) => ({ partition: id % 25 < 15 ? 0 : 1 + (id % 5), timestamp: START + id * 240, key: `order-${id}`,
    value: JSON.stringify({ id, customer: id === 41234 ? "Müller" : "Smith", note: "n".repeat(200) }).replace("ü", "\\u00fc") });
  create("orders", 6, range(50000).map(order));
  await logIn("admin");
}

const keysOf = (first, length) => range(length).map((i) => `order-${first + i}`);

async function unevenPartitions() {
  await open("topic", { id: "orders" });
  assert.deepEqual(await listed(4), keysOf(50000 - (await listed(4)).length, (await listed(4)).length).reverse());
  await show({ at: "2026-03-01 12:10" });
  for (const least of [200, 400, 800]) {
    const keys = await listed(4);
    const [, point] = /complete before (.*)\.$/.exec(await status());
    assert.ok(keys.length >= least && keys.length >= (Date.parse(`${point.replace(" ", "T")}Z`) - START - 10 * MINUTE) / 240, await status());
    assert.deepEqual(keys, keysOf(2500, keys.length));
    await click("Read more");
    await idle();
  }
  await show({ until: "2026-03-01 12:11" });
  await click("Read more");
  await see("250 shown.");
  await see("The list is complete.");
  assert.deepEqual(await listed(4), keysOf(2500, 250));
  await show({ until: "2026-03-01 12:09" });
  await see("Until must be later");
}

async function wholeRange() {
  for (const from of ["Oldest", "Newest"]) {
    await open("topic", { id: "orders", from, field: `id=${from === "Oldest" ? 49990 : 3}` });
    assert.deepEqual(await column(4), [from === "Oldest" ? "order-49990" : "order-3"]);
    assert.match(await status(), /^1 shown\. Searched 50,000 of 50,000 offsets \(1\d(\.\d)? MB\)\. The list is complete\.$/);
  }
  await show({ field: "id=-1" });
  await see("No record matches.");
}

async function spellings() {
  for (const [query, key] of [[{ contains: "Müller" }, 41234], [{ contains: "MÜLLER" }, 41234], [{ field: "customer=Müller" }, 41234],
    [{ field: "id = 7" }, 7], [{ field: 'id="7"' }, 7], [{ contains: "^ORDER-4{3}$", regex: "on" }, 444]]) {
    await open("topic", { id: "orders", ...query });
    assert.deepEqual(await column(4), [`order-${key}`], JSON.stringify(query));
  }
  await show({ contains: "(" });
  await see("Contains: ", ".notice");
  await open("topic", { id: "orders" });
  await show({ at: String(START + MINUTE) });
  assert.deepEqual([(await column(4))[0], await page.locator("[name=from]").inputValue()], ["order-250", "Time"]);
  await open("topic", { id: "orders", from: "Offset", at: START });
  await see("If it is a time, choose From: Time.");
}

async function links() {
  const tokyo = await browser.newPage({ timezoneId: "Asia/Tokyo" });
  const visit = async (url) => {
    await tokyo.goto("about:blank");
    await tokyo.goto(url.replace(options.controller, options.other));
    await tokyo.locator("main .card[aria-busy=false]").waitFor();
  };
  await logIn("admin", tokyo, options.other);
  await open("topic", { id: "orders" });
  await show({ at: "2026-03-01 14:00", until: "2026-03-01 15:00", contains: "müller" });
  await shot("search");
  await visit(page.url());
  assert.deepEqual(await Promise.all(["at", "until"].map((name) => tokyo.locator(`[name=${name}]`).inputValue())), ["2026-03-01 23:00:00", "2026-03-02 00:00:00"]);
  assert.deepEqual([await column(4), await tokyo.locator("td:nth-child(4)").allTextContents()], [["order-41234"], ["order-41234"]]);
  await visit(await page.locator("td:nth-child(3) a").evaluate((link) => link.href));
  await tokyo.locator("dialog pre", { hasText: '"id": 41234' }).waitFor();
  await tokyo.close();
  await open("topic", { id: "orders", from: "Time", at: "2026-03-01 14:00" }); // A link of 0.7.0.
  assert.match(decodeURIComponent(page.url()), /at=2026-03-01T14:00:00Z/);
}

async function readMore() {
  await open("topic", { id: "orders", from: "Oldest", contains: "smith" });
  await click("Read more");
  await idle();
  const shown = Number(/^[\d,]+/.exec(await status())[0].replace(",", ""));
  assert.ok(shown >= 10000 && shown < 50000, await status());
  assert.deepEqual(await column(4), keysOf(0, 50));
}

/** A quota makes the search slow enough to watch. It would never let a batch pass that is larger than its window. */
async function progressAndStop() {
  dohle("acl add User:guest Read topic:orders");
  dohle("quota set consumer_byte_rate=100000 --user guest");
  await logIn("guest");
  const calls = new Set();
  const track = (request) => isSearch(request) && calls.add(request);
  /** The page's other calls go on, so two of them show that time has passed. */
  const searchesEnd = async () => {
    await Promise.all([...calls].map((request) => request.response()));
    const before = calls.size;
    for (let i = 0; i < 2; i++) await page.evaluate(() => fetch("console/api/status", { method: "POST", body: "{}" }));
    assert.equal(calls.size, before);
  };
  page.on("request", track);
  try {
    await page.goto(`http://${options.controller}/#/topic?id=orders&from=Oldest&key=order-3`);
    await see("order-3", "td");
    await click("Stop");
    await idle();
    assert.match(await status(), /^1 shown\. Searched (?!50,000)[\d,]+ of 50,000 offsets/);
    await shot("stopped");
    await searchesEnd();
    await click("Read more");
    await page.locator("progress").waitFor();
    await open("protocol");
    await searchesEnd();
    dohle("quota delete consumer_byte_rate --user guest");
    await leave(() => page.goBack());
    await see("The list is complete.");
  } finally {
    page.off("request", track);
    await logIn("admin");
  }
}

async function produceThenSearch() {
  create("notes", 6, range(6).map((partition) => ({ partition, value: "note" })));
  await open("topic", { id: "notes" });
  await click("Produce a record");
  await leave(() => submit({ key: "abc", value: "new note" }, "Produce"));
  assert.deepEqual(await column(5), ["new note"]);
  await show({ contains: "note" });
  assert.equal((await column(5)).length, 7);
}

async function liveTail() {
  create("live", 1, [{ value: "first" }]);
  await open("topic", { id: "live" });
  await click("Live tail");
  dohle("topic alter live --partitions 3");
  write("live", [{ partition: 2, value: "in a new partition" }]);
  await see("in a new partition", "td");
  assert.deepEqual(await column(5), ["in a new partition", "first"]);
  dohle("topic delete live --yes");
  create("live", 2, [{ partition: 0, value: "in a new topic" }]);
  await see("in a new topic", "td");
  await see("deleted and created again");
  assert.deepEqual(await column(5), ["in a new topic"]);
  await open("topic", { id: "orders", from: "Oldest" }); // The tail must not leave a gap behind an unfinished list.
  await leave(() => click("Live tail"));
  assert.deepEqual([(await column(4))[0], await page.getByRole("button", { name: "Live tail" }).getAttribute("aria-pressed")], ["order-49999", "true"]);
}

async function deletedOffset() {
  create("jobs", 1, range(6).map((i) => ({ value: `job-${i}` })));
  dohle("consume jobs --group workers --count 2");
  dohle("topic delete-records jobs --before-offset 4 --yes");
  await open("group", { id: "workers" });
  await leave(() => page.locator("main").getByRole("link", { name: "2", exact: true }).click());
  await see("Offset 2 has been deleted from partition 0, which now begins at 4.", ".notice");
  await open("topic", { id: "jobs", record: "0-3", open: "on" });
  await see("Offset 3 has been deleted", ".notice");
  assert.equal(await page.locator("dialog").count(), 0);
}

async function resendAll(topic, total, values) {
  await open("topic", { id: topic, from: "Oldest", ...values.query });
  await click("Resend all");
  await see(`Send ${total} records`, "dialog button");
  await submit(values.form, `Send ${total} records`);
}

async function resendKeepsKeys() {
  const keys = range(12).map((i) => `customer-${i}`);
  create("accounts", 6, keys.map((key) => ({ key, value: "open" })));
  create("dead", 1, keys.map((key) => ({ key, value: null })));
  await resendAll("dead", 12, { form: { topic: "accounts" } });
  await see("24 shown.");
  const placed = (deleted) => consume("accounts").filter(({ value }) => (value === null) === deleted).map(({ key, partition }) => `${key} ${partition}`).sort();
  assert.deepEqual(placed(true), placed(false));
  create("misplaced", 6, keys.map((key) => ({ key, value: "x", partition: 0 })));
  await resendAll("misplaced", 12, { form: { topic: "accounts" } });
  await see('Choose "Same number" or "By key', "dialog");
  assert.equal(consume("accounts").length, 24);
}

async function resendAfterFailure() {
  const values = range(6).map((i) => String(i).repeat(i === 3 ? 3000 : 1));
  create("six", 1, values.map((value) => ({ value })));
  create("small", 1, [], " --config max.message.bytes=1000");
  create("large", 1);
  await resendAll("six", 6, { form: { topic: "small" } });
  await see("MESSAGE_TOO_LARGE", "dialog .notice");
  await see("3 of 6 sent to small.", "dialog");
  await see("Send the remaining 3", "dialog button");
  await leave(() => submit({ topic: "large" }, "Send 6 records"));
  assert.deepEqual(["small", "large"].map((topic) => consume(topic).map(({ value }) => value)), [values.slice(0, 3), values]);
}

/** The list has only the first few hundred records of these 12,000. */
async function wholeResult() {
  const query = { until: new Date(START + 48 * MINUTE).toJSON() };
  await open("topic", { id: "orders", from: "Oldest", ...query });
  assert.match(await status(), /^\d{3} shown/);
  assert.deepEqual((await downloaded()).map(({ key }) => key), keysOf(0, 12000));
  await open("topic", { id: "orders", field: "customer=Müller" });
  assert.deepEqual(await downloaded(), consume("orders --from 2026-03-01T14:44Z --until 2026-03-01T14:45Z").filter(({ key }) => key === "order-41234"));
  create("replayed", 3);
  await resendAll("orders", "12,000", { query, form: { topic: "replayed" } });
  await see("replayed", "h1");
  assert.deepEqual(consume("replayed").map(({ key }) => key).sort(), keysOf(0, 12000).sort());
}

/** The broker handles these Produce requests, counted from 1, but the page gets no response. */
async function loseResponses(...numbers) {
  let number = 0;
  await page.unroute("**/console/api/kafka");
  await page.route("**/console/api/kafka", async (route) => {
    if (!route.request().postData().includes('"api":"Produce"') || !numbers.includes(++number)) return route.continue();
    await route.fetch();
    return route.abort();
  });
}

async function lostResponse() {
  create("unsure", 7);
  await open("topic", { id: "unsure" });
  await loseResponses(1);
  await click("Produce a record");
  await submit({ value: "once" }, "Produce");
  await see("The record may have been stored", "dialog");
  assert.equal(consume("unsure").length, 1);
  await leave(() => click("Produce"));
  await page.unroute("**/console/api/kafka");
  assert.equal(consume("unsure").length, 1);
}

/** A batch holds two of these records. The retry has another rule, which gives the keys other partitions. */
async function resendAfterLostResponse() {
  const keys = range(6).map((i) => `key-${i}`);
  create("heavy", 1, keys.map((key) => ({ key, value: "v".repeat(100000) })));
  create("once", 5);
  await loseResponses(2);
  await resendAll("heavy", 6, { form: { topic: "once", partitioning: { label: "Same number" } } });
  await see("The next 2 records may have been stored", "dialog");
  await leave(() => submit({ partitioning: { label: "By key, as the Java producer" } }, "Send the remaining 4"));
  await page.unroute("**/console/api/kafka");
  assert.deepEqual(consume("once").map(({ key }) => key).sort(), keys);
}

async function binaryKeys() {
  const keys = ["00 00 00 00 00 00 00 01", "00 00 00 00 00 00 00 02", "ff", "61 c3", range(16).map(() => "fe").join(" ")];
  create("binary", 1, keys.map((key) => ({ keyBase64: Buffer.from(key.replaceAll(" ", ""), "hex").toString("base64"), value: "v".repeat(500) })));
  await open("topic", { id: "binary", from: "Oldest" });
  assert.deepEqual(await column(4), keys);
  assert.ok(await page.locator("td:nth-child(4) code, .overflow").evaluateAll((all) =>
    all.every((box) => box.scrollWidth <= box.clientWidth && box.scrollHeight <= box.clientHeight)), "a key is cut off");
  await shot("keys");
  await show({ key: keys[1], hex: true });
  assert.deepEqual(await column(3), ["1"]);
}

process.env.DOHLE_STEPS &&= `prepare,${process.env.DOHLE_STEPS}`;
await walk(prepare, unevenPartitions, wholeRange, spellings, links, readMore, progressAndStop, produceThenSearch, liveTail, deletedOffset,
  resendKeepsKeys, resendAfterFailure, wholeResult, lostResponse, resendAfterLostResponse, binaryKeys);
