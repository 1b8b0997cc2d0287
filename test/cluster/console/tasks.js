// Everyday tasks in the console, checked against the commands and the metrics. run-interop prepares the cluster.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { options, page } from "./browser.js";
import { click, column, leave, open, see, shot, submit, walk } from "./steps.js";

const { markup } = options;
const parseLines = (text) => text.split("\n").filter(Boolean).map((line) => JSON.parse(line));
const tile = (name) => page.locator(".tiles > div", { has: page.getByText(name, { exact: true }) }).locator("dd").textContent();
const confirm = (values, action) => leave(() => submit(values, action));

/** Repeats a check that changes nothing. Pages, commands and metrics all omit a figure that arrives too late. */
async function eventually(check) {
  for (const deadline = Date.now() + 120000; ; await page.waitForTimeout(500)) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
  }
}

/** The exit status is ignored: a command that meets the offline partition waits for part of its timeout, and fails. */
function dohle(...words) {
  const timeout = words.includes("--timeout") ? [] : ["--timeout", "100"];
  const done = spawnSync(options.dohle, [...words, ...timeout, ...options.client], { encoding: "utf8", timeout: 240000 });
  process.stderr.write(done.stderr);
  return parseLines(done.stdout);
}

const committed = (group) => dohle("group", "describe", group, "--json")[0].offsets.map((row) => row.committed);
const consume = (topic) => dohle("consume", topic, "--format", "json", "--from", "beginning");

async function metric(address, name) {
  const lines = (await (await fetch(`http://${address}/metrics`)).text()).split("\n").filter((line) => line.startsWith(name));
  assert.ok(lines.length, name);
  return lines.reduce((total, line) => total + Number(line.split(" ").at(-1)), 0);
}

async function login(user) {
  await open("protocol");
  await confirm({ user, password: options.password }, "Log in");
}

async function compareCluster() {
  await open("");
  await see("ControllerNode", ".tiles");
  const [described] = dohle("cluster", "describe", "--json");
  assert.deepEqual([await tile("Under-replicated"), described.notInSync, await metric(options.broker, "dohle_under_replicated_partitions ")], ["1", 1, 1]);
  assert.deepEqual([await tile("Offline"), described.withoutLeader, await metric(options.controller, "dohle_cluster_offline_partitions ")], ["1", 1, 1]);
  await see("Node 101", ".tiles");
  assert.deepEqual([described.controller, await metric(options.controller, "dohle_controller_active ")], [101, 1]);
  await open("topics", { q: "moving" });
  assert.deepEqual([await column(2), await column(4)], [["In sync"], ["2"]]);
  await open("topic", { id: "orders", tab: "Partitions" });
  const [usage] = dohle("topic", "usage", "orders", "--json", "--timeout", "6");
  assert.deepEqual(await column(8), usage.partitions.map(({ bytes }) => `${bytes} B`));
  assert.equal(await tile("Size with replicas"), `${usage.bytesWithReplicas} B`);
  await shot("partitions");
  await open("topic", { id: "orders", tab: "Consumers" });
  const lags = (await column(6)).map(Number);
  assert.deepEqual(Object.fromEntries((await column(1)).map((group, i) => [group, lags[i]])), Object.fromEntries(usage.groups.map((g) => [g.group, g.lag])));
  await shot("consumers");
}

/** "live" holds orders-1 without a commit, and payments ends behind an open transaction. */
async function compareGroups() {
  await open("group", { id: "live" });
  const [described] = dohle("group", "describe", "live", "--json");
  const offsets = ".card:has(h2:text-is('Offsets'))";
  assert.deepEqual([await column(4, offsets), described.offsets.map((row) => row.end)], [["10", "5", "2"], [10, 5, 2]]);
  assert.deepEqual([await column(5, offsets), described.offsets.map((row) => row.lag)], [["7", "–", "2"], [7, undefined, 2]]);
  assert.deepEqual([await tile("Total lag"), described.totalLag, await metric(options.broker, 'dohle_group_lag{group="live"')],
    ["9not counting 1 without a commit", 9, 9]);
  assert.deepEqual([...await column(6, offsets), await tile("Lag in seconds")].filter((text) => !/^[\d,]+$/.test(text)), []);
  await see("joined; session timeout", "td"); // This node is not the coordinator.
  await shot("lag");
  await open("topic", { id: "payments", tab: "Partitions" });
  assert.deepEqual(await column(7), ["2"]);
  await open("groups", { q: "stuck" });
  assert.deepEqual([await column(6), dohle("group", "describe", "stuck", "--json", "--timeout", "6")[0].totalLag], [["at least 9"], undefined]);
}

const clusterFigures = () => eventually(compareCluster);
const groupFigures = () => eventually(compareGroups);

async function filters() {
  for (const [query, expected] of [
    [{ key: "k1" }, ["1"]], [{ key: "k" }, []], [{ key: markup }, ["9"]], [{ header: "odd=1" }, ["1", "3", "5", "7"]], [{ header: markup }, ["9"]],
    [{ field: "a.id=12345678901234567893" }, ["3"]], [{ field: "$.tags[0]=4", header: "odd" }, ["4"]], [{ field: "tags=2" }, ["2"]],
    [{ field: "constructor" }, []], [{ field: `note=${markup}` }, ["9"]],
  ]) {
    await open("topic", { id: "orders", partition: 0, from: "Oldest", ...query });
    assert.deepEqual(await column(3), expected, JSON.stringify(query));
  }
  await confirm({ field: "=7" }, "Show");
  await see("JSON field: ", ".notice");
  await confirm({ field: "", header: "odd=0" }, "Show");
  await see("5 shown. Searched 10 of 10 offsets");
  await shot("filters");
}

const decoding = () => eventually(async () => {
  await open("topic", { id: "typed", from: "Oldest" });
  const [avro, json, truncated, unknown] = await column(5);
  assert.ok(avro.startsWith(`{"note":${JSON.stringify(markup)},"id":9007199254740993}Avro`), avro);
  assert.ok(json.includes(JSON.stringify(markup)) && json.endsWith("schema 3"), json);
  assert.match(truncated, /^00 00 00 00 02 .*schema 2; not decoded: ./);
  assert.match(unknown, /^00 00 00 00 63 .*schema 99; not decoded: ./);
  await shot("decoded");
  for (const query of [{ key: markup }, {}]) {
    await open("topic", { id: "typed", field: "id=9007199254740993", ...query });
    assert.deepEqual(await column(3), ["0"]);
  }
  await see("without being decoded: 2.");
  await click("Open");
  await see('"id": 9007199254740993', "pre");
  await click("Schema", "dialog .card:has(h2:text-is('Value'))");
  await see(`"doc": ${JSON.stringify(markup)}`, "pre");
  await shot("schema");
});

async function encoding() {
  await open("topic", { id: "dated" });
  await click("Produce a record");
  await see("Value schema", "summary");
  await submit({ value: '{"day": "2026-02-30"}' }, "Produce");
  await see("The value does not fit dated-value: day: expected int");
  await shot("encoding");
  await confirm({ value: '{"day": 20455}' }, "Produce");
  await see('{"day":"2026-01-02"}', "td");
  assert.equal(Buffer.from(dohle("consume", "dated", "--json")[0].value).toString("hex"), "0000000004cebf02");
}

async function subjects() {
  const texts = (selector) => page.locator(`main ${selector}`).allTextContents();
  const follow = (name) => leave(() => page.locator("main").getByRole("link", { name, exact: true }).last().click());
  await open("subjects", { q: "typed" });
  assert.deepEqual(await column(1), ["typed-key", "typed-value"]);
  await follow("typed-value");
  assert.deepEqual([await tile("Type"), await tile("Schema id")], ["Avro", "2"]);
  assert.ok((await texts("pre span")).includes(`      "doc": ${JSON.stringify(markup)}`));
  await open("subjects");
  await follow(markup);
  assert.deepEqual(await Promise.all(["Version", "Schema id", "Type", "Compatibility"].map(tile)), ["3", "9", "Protobuf", "BACKWARD"]);
  assert.deepEqual(await column(2), ["7", "8", "9", "common"]);
  await shot("subject");
  await follow("Changes");
  assert.deepEqual([await texts("del"), await texts("ins")], [1, 2].map((version) => [`Reference common.proto: common, version ${version}`]));
  await confirm({ from: { label: "1" }, to: { label: "2" } }, "Compare");
  assert.deepEqual([await texts("del"), await texts("ins")], [["int32 old = 2;"], [`// ${markup}\\u202e`]]);
  await see("15 unchanged lines", "pre");
  await shot("differences");
  await open("subject", { id: "missing" });
  await see("Not found", ".notice");
}

/** Over all pairs of short texts: both can be rebuilt, and as many lines are kept as an exhaustive search finds. */
async function lineDifferences() {
  const { diff } = await import(`data:text/javascript,${encodeURIComponent(await (await fetch(`http://${options.controller}/console/diff.js`)).text())}`);
  const texts = [0, 1, 2, 3, 4].flatMap((length) => Array.from({ length: 3 ** length }, (_, n) => [...(3 ** length + n).toString(3).slice(1)]));
  const best = (a, b) => {
    if (!a.length || !b.length) return 0;
    return Math.max(best(a.slice(1), b), best(a, b.slice(1)), a[0] === b[0] ? 1 + best(a.slice(1), b.slice(1)) : 0);
  };
  const without = (lines, other) => lines.filter(({ mark }) => mark !== other).map(({ text }) => text).join();
  for (const a of texts) {
    for (const b of texts) {
      const { lines } = diff(a, b);
      assert.deepEqual([without(lines, "+"), without(lines, "-"), a.length + b.length - lines.length], [a.join(), b.join(), best(a, b)]);
    }
  }
  const [a, b] = ["a", "b"].map((prefix) => Array.from({ length: 5000 }, (_, i) => prefix + i));
  const { lines, coarse } = diff(a, b);
  assert.deepEqual([coarse, without(lines, "+"), without(lines, "-")], [true, a.join(), b.join()]);
}

/** Partition 0 has all the newest records, and more than its share of the first read. */
async function newest() {
  await open("topic", { id: "uneven" });
  await see("new-99", "td");
  assert.deepEqual((await column(5)).slice(0, 50), Array.from({ length: 50 }, (_, i) => `new-${99 - i}`));
}

async function saved(action) {
  const [download] = await Promise.all([page.waitForEvent("download"), click(action)]);
  return readFileSync(await download.path());
}

/** "blobs" has binary, empty and null fields, and a value of which the page holds only the beginning. */
async function downloadAndResend() {
  const content = (records) => records.map((record) => ({ ...record, topic: "", timestamp: 0 }));
  const original = consume("blobs");
  assert.equal(original.length, 3);
  await open("topic", { id: "blobs", from: "Oldest" });
  assert.deepEqual(parseLines(String(await saved("Download"))), original);
  await click("Close");
  await click("Open");
  assert.ok((await saved("Download value")).equals(Buffer.from(original[0].valueBase64, "base64")));
  await click("Close");
  await click("Resend all");
  await see("Send 3 records", "dialog button");
  await shot("resend");
  await confirm({ topic: "copies" }, "Send 3 records");
  assert.deepEqual(content(consume("copies")), content(original));
}

async function preview(values) {
  await submit(values, "Preview");
  await page.locator(".preview tbody").waitFor();
  return (await column(3, ".preview")).map(Number);
}

async function resetOffsets() {
  await open("group", { id: markup });
  await click("Reset offsets");
  for (const [label, value, expected, ...flags] of [
    ["Earliest", "", [0, 0], "--to-earliest"], ["Latest", "", [10, 5], "--to-latest"], ["Offset", "7", [7, 5], "--to-offset", "7"],
    ["Time", "2023-11-14 22:13:26", [6, 5], "--to-datetime", "2023-11-14T22:13:26"], ["Shift", "-3", [1, 0], "--shift-by=-3"],
  ]) {
    const planned = dohle("group", "reset-offsets", markup, "--dry-run", "--json", ...flags).map((row) => row.offset);
    assert.deepEqual([await preview({ to: { label }, value }), planned], [expected, expected], label);
  }
  await shot("reset");
  assert.deepEqual(committed(markup), [4, 2]);
  await submit({ to: { label: "Time" }, value: "2023-02-30" }, "Preview");
  await see("Enter a time");
  assert.equal(await page.locator(".preview button").count(), 0);
  await preview({ topic: "orders", partitions: "1", to: { label: "Shift" }, value: "+2" });
  await confirm({}, "Reset");
  assert.deepEqual(committed(markup), [4, 4]);
  await open("group", { id: "stuck" });
  await click("Reset offsets");
  await click("Preview");
  await see("Not available: offline-0");
  await open("group", { id: "live" });
  await click("Reset offsets");
  await preview({});
  await click("Reset");
  await see("UNKNOWN_MEMBER_ID");
  await open("group", { id: "shared" });
  await click("Reset offsets");
  await preview({ to: { label: "Offset" }, value: "8" });
  await confirm({}, "Reset");
  assert.deepEqual(committed("shared"), [8]);
}

async function deleteOffsets() {
  for (const [id, values, remaining] of [["stuck", { topic: "offline" }, [1]], ["shared", {}, []]]) {
    await open("group", { id });
    await click("Delete offsets");
    await preview(values);
    await confirm({ word: "delete" }, "Delete");
    assert.deepEqual(committed(id), remaining);
  }
}

async function deleteRecords() {
  await open("topic", { id: "orders", tab: "Partitions" });
  await click("Delete records");
  await submit({ value: "7" }, "Preview");
  await see("beyond the end of orders-1");
  const planned = dohle("topic", "delete-records", "orders", "--before-time", "2023-11-14T22:13:26Z", "--dry-run", "--json");
  assert.deepEqual([await preview({ to: { label: "Before a time" }, value: "2023-11-14T23:13:26+01:00" }), planned.map((row) => row.firstOffset)], [[6, 5], [6, 5]]);
  await shot("delete-records");
  await preview({ partitions: "0", to: { label: "Before an offset" }, value: "2" });
  await submit({ word: "delete" }, "Delete");
  await see("Nothing was changed");
  await confirm({ word: "orders" }, "Delete");
  assert.deepEqual(await column(6), ["2", "0"]);
}

/** A broker applies a change shortly after the controller has confirmed it. */
const reopenUntil = (path, query, index, expected) => eventually(async () => {
  await open(path, query);
  assert.deepEqual(await column(index), expected);
});

async function configs() {
  await open("broker", { id: 1, q: "log.segment.bytes" });
  await click("Edit");
  await confirm({ value: "20000000", all: true }, "Save");
  await reopenUntil("topic", { id: "orders", tab: "Settings", q: "20000000" }, 3, ["Cluster log.segment.bytes"]);
  await click("Edit");
  await see("Precedence", "dialog");
  await shot("config");
  await open("group", { id: "live", tab: "Settings", q: "share.auto.offset.reset" });
  await click("Edit");
  await confirm({ value: "earliest" }, "Save");
  await reopenUntil("group", { id: "live", tab: "Settings", q: "share.auto.offset.reset" }, 3, ["Group"]);
}

async function quotas() {
  await open("quotas");
  await click("Set quota");
  await shot("set-quota");
  await submit({ user: markup, "default-client-id": true, value: "1048576" }, "Save");
  await see("is not a SCRAM user", "dialog .notice");
  await confirm({}, "Save anyway");
  await reopenUntil("quotas", {}, 1, [markup]);
  assert.deepEqual(dohle("quota", "list", "--json"), [{ entity: { user: markup, "client-id": null }, quotas: { producer_byte_rate: 1048576 } }]);
  await shot("quotas");
  await click("Delete quota");
  await confirm({ word: "delete" }, "Delete");
  await reopenUntil("quotas", {}, 2, []);
}

/** The guest may read all topics and describe all groups. */
async function tieredStorage() {
  const within = ".card:has(h2)";
  await eventually(async () => {
    await open("topic", { id: "tiered", tab: "Partitions" });
    const [copied, failing] = dohle("topic", "describe", "tiered", "--json")[0].tieredStorage;
    const cells = await Promise.all([2, 3, 4, 5].map((index) => column(index, within)));
    assert.deepEqual(cells, [["Up to date", "Failing"], ["200 B", "800 B"], ["600 B", "0 B"], ["0 B", "600 B"]]);
    assert.deepEqual([copied, failing].map((p) => [p.failing, p.localBytes, p.remoteBytes, p.copyLagBytes]), [[false, 200, 600, 0], [true, 800, 0, 600]]);
    assert.deepEqual([await tile("Local size"), await tile("Remote size"), await tile("Copy lag")], ["1 kB", "600 B", "600 B"]);
    const gauges = ["remote_size_bytes", "remote_copy_lag_bytes", "remote_failing_partitions"];
    assert.deepEqual(await Promise.all(gauges.map((name) => metric(options.broker, `dohle_${name} `))), [600, 600, 1]);
    for (const reason of [(await column(6, within))[1], failing.copyProblem]) assert.match(reason, /tiered-.*Not a directory/);
  });
  await shot("tiered");
}

async function denied() {
  await leave(() => click("Log out"));
  await login("guest");
  const before = committed(markup);
  for (const [path, id, action, values, answer, button] of [
    ["group", markup, "Reset offsets", {}, {}, "Reset"], ["group", markup, "Delete offsets", {}, { word: "delete" }, "Delete"],
    ["topic", "blobs", "Delete records", { to: { label: "All records" } }, { word: "blobs" }, "Delete"],
    ["topic", "blobs", "Resend all", null, {}, "Send 3 records"], ["quotas", "", "Set quota", null, { user: "guest", value: "1" }, "Save"],
  ]) {
    await open(path, { id });
    const control = page.getByRole("button", { name: action, exact: true });
    assert.ok(await control.isDisabled(), action);
    await control.evaluate((element) => { element.disabled = false; }); // As if the permission had ended after the page was opened.
    await click(action);
    if (values) await preview(values);
    await submit(answer, button);
    await see("Not authorized", "dialog");
  }
  assert.deepEqual([committed(markup), consume("blobs").length, dohle("quota", "list", "--json")], [before, 3, []]);
  await open("topic", { id: "blobs", tab: "Partitions" });
  await see("Not authorized");
  assert.deepEqual([await column(7), await tile("Size")], [["3"], "–"]);
}

await login("admin");
await walk(clusterFigures, groupFigures, filters, decoding, encoding, subjects, lineDifferences, newest, downloadAndResend, resetOffsets,
  deleteOffsets, deleteRecords, configs, quotas, tieredStorage, denied);
