// Uses every page of the console. run-interop prepares the cluster.
import assert from "node:assert/strict";
import { symlinkSync, unlinkSync } from "node:fs";
import { options, page } from "./browser.js";
import { click, column, open, see, shot, submit, walk } from "./steps.js";

const { markup } = options;

async function login(user) {
  await open("");
  await submit({ user, password: options.password }, "Log in");
  await see("3 of 3");
}

async function overviewBeforeOffsets() {
  let release;
  const drawn = new Promise((resolve) => { release = resolve; });
  await page.route("**/api/kafka", async (route) => {
    if (route.request().postDataJSON().api === "ListOffsets") await drawn;
    await route.continue();
  });
  await open("");
  await see("Produced", ".u-legend");
  release();
  await see(/Produced[1-9]/, ".u-legend");
  await page.unrouteAll({ behavior: "ignoreErrors" });
}

async function cluster() {
  await open("");
  await submit({ user: "admin", password: "wrong" }, "Log in");
  await see("rejected the SASL login");
  await shot("login");
  await login("admin");
  await see("Healthy");
  await see(/Produced[1-9]/, ".u-legend");
  await see(/Received[1-9]/, ".u-legend");
  await page.waitForTimeout(1000 * Number(process.env.DOHLE_PLOT_SECONDS ?? 0));
  await shot("overview");
  await overviewBeforeOffsets();
  await open("broker", { id: 2, q: "jaas" });
  await see("Online");
  await see("(hidden)");
  await shot("broker");
}

async function records() {
  await open("topic", { id: "orders" });
  assert.deepEqual((await column(4)).slice(0, 2), [markup, "null"]);
  assert.deepEqual((await column(5)).slice(0, 2), [markup, "00 ff 01"]);
  assert.ok(await page.locator(".overflow").evaluate((box) => box.scrollWidth <= box.clientWidth), "the Open buttons are out of view");
  await shot("records");
  await click("Open");
  await see(`Header ${markup}`);
  await open("topic", { id: "orders", from: "Offset", at: 17 });
  assert.equal((await column(3))[0], "17");
  await open("topic", { id: "orders", from: "Time", at: "2023-11-14 22:15" });
  assert.equal((await column(3))[0], "100");
  await open("topic", { id: "orders", from: "Oldest", contains: "ORDER-251" });
  assert.deepEqual(await column(3), ["251"]);
  await click("Open");
  await see('"customer": 12345678901234567890', "pre");
  await click("Hex");
  await see("6f 72 64 65 72", "pre");
  await shot("record");
  await open("topic", { id: "orders", from: "Offset", at: 290 });
  await see("10 shown");
  await click("Read older");
  await see("210 shown");
  await click("Read older");
  await see("300 shown");
  await open("topic", { id: "payments", from: "Oldest", isolation: "read_uncommitted" });
  assert.deepEqual([await column(3), await column(5)], [["0aborted", "2", "4undecided"], ["aborted", "committed", markup]]);
  await click("Resend all");
  await see("transactions are left out: 2.");
  await see("Send 1 record", "button");
  await open("topic", { id: "payments" });
  assert.deepEqual(await column(5), ["committed"]);
  await see("stop at an open transaction: 1.");
  await open("topic", { id: "clicks", from: "Offset", at: 1e9 });
  await see("No records here");
  await click("Live tail");
  await see("clickclick");
}

async function topics() {
  await open("topics");
  await shot("topics");
  await page.keyboard.type("/ord");
  assert.deepEqual(await column(5), ["300"]);
  assert.match(page.url(), /q=ord$/);
  await click("Create topic");
  await submit({ topic: "scratch", partitions: "4" }, "Create");
  await click("Produce a record");
  await submit({ key: "abc", value: `grüße\u202e ${markup}`, headers: "a=b" }, "Produce");
  await see(`grüße\\u202e ${markup}`, "td");
  assert.deepEqual(await column(2), ["3"]); // murmur2("abc") is 0x1c94221b.
  await open("topic", { id: "scratch", tab: "Partitions" });
  assert.deepEqual(await column(7), ["0", "0", "0", "1"]);
  await open("topic", { id: "scratch", tab: "Settings", q: "cleanup.policy" });
  await click("Edit");
  await submit({ value: "compact" }, "Save");
  await see("from delete to compact, which can delete up to 1 of 1 record");
  await page.locator("[name=word]").fill("scratch");
  await page.getByRole("dialog", { name: "Delete records" }).getByRole("button", { name: "Save" }).click();
  await see("compact", "td");
  await click("Delete topic");
  await submit({ word: "other" }, "Delete");
  await see("Nothing was changed");
  await submit({ word: "scratch" }, "Delete");
  await see("orders", "td");
  await open("topic", { id: "scratch" });
  await see("UNKNOWN_TOPIC_OR_PARTITION");
}

/** run-interop writes to clicks-0 all the time, also with markup as the client id, and the group "behind" does not read it. */
async function load() {
  const first = (title) => `.card:has(h2:text-is("${title}")) tbody tr:first-child`;
  await open("load");
  await see(/^clicks-0\d.*kB\/s/, first("Partitions"));
  await see(/^clicks.*kB\/s/, first("Topics"));
  await see(`${markup}admin127.0.0.1`, first("Clients"));
  await see(/^behind\d/, ".card:has(h2:text-is('Groups that are behind')) tbody tr");
  assert.equal((await column(1, '.card:has(h2:text-is("Brokers"))')).length, 3);
  await page.locator("[name=order]").selectOption("Requests/s");
  await see("Requests/s", "th[aria-sort=descending]");
  await shot("load");
  await open("topics", { q: "clicks" });
  await see(/^[\d.]+ [kM]B$/, "td[data-label=Size]");
  await see(/kB\/s$/, "td[data-label=In]");
  await open("topic", { id: "clicks", tab: "Partitions" });
  await see(/kB\/s$/, "tr:first-child td[data-label=In]");
  assert.deepEqual((await column(9)).slice(1), Array(11).fill("0 B/s"));
  for (const [name, text] of [["retention.ms", "-1 (unlimited)"], ["delete.retention.ms", "86400000 (1 day)"], ["segment.ms", "604800000 (7 days)"],
    ["segment.bytes", "1073741824 (1 GiB)"], ["flush.ms", "9223372036854775807 (unlimited)"], ["min.compaction.lag.ms", "0"], ["local.retention.ms", "-2"]]) {
    await open("topic", { id: "clicks", tab: "Settings", q: name });
    assert.equal((await column(2))[(await column(1)).indexOf(name)], text);
  }
}

async function groups() {
  for (const id of ["Consumer", "Share", "Streams"]) {
    await open("group", { id });
    assert.deepEqual(await page.locator(".notice").allTextContents(), []);
    await see(`Type${id.toLowerCase()}`, ".tiles");
    await see("member-1", "td");
  }
  await open("group", { id: "unused" });
  await click("Delete group");
  await submit({ word: "delete" }, "Delete");
  await see(markup, "td");
  assert.ok(!(await column(1)).includes("unused"));
  await shot("groups");
  await page.getByRole("link", { name: markup }).click();
  await see("Total lag42", ".tiles");
  await see("orders: 0, 1");
  await see(/removed.*4000 ms/, "td");
  await page.locator(".track .beat").nth(4).waitFor();
  await shot("group");
}

async function transactionsAndAcls() {
  await open("transactions", { q: "ongoing" });
  assert.deepEqual([await column(1), await column(5)], [[markup], ["payments: 0"]]);
  await shot("transactions");
  await open("acls");
  await click("Add ACL");
  await submit({ principal: `User:${markup}`, resource: "orders" }, "Preview");
  await click("Add");
  await see("Delete ACL", "td");
  await see(markup, "td");
  await shot("acls");
  await click("Delete ACL");
  await submit({ word: "delete" }, "Delete");
  await see("no ACLs yet");
}

async function protocol() {
  await open("protocol");
  assert.deepEqual(await page.locator(".notice").allTextContents(), []);
  await page.locator("tr", { hasText: "GenerationId" }).focus();
  assert.deepEqual(await page.locator(".octets .selected").allTextContents(), ["00", "00", "00", "05"]);
  await shot("protocol");
  await submit({ text: "00000006 00000007 001b", api: "Heartbeat", version: "0" }, "Decode");
  await see("27", "td");
  await page.getByRole("link", { name: "Reference" }).click();
  await page.locator('a[href="Heartbeat-v4.html"]').first().click();
  await see("GroupInstanceId");
}

async function withoutPermissions() {
  await open("topics");
  await click("Log out");
  await see("Log in");
  await login("guest");
  for (const path of ["topics", "groups", "transactions"]) {
    await open(path);
    await see("that you may describe");
  }
  for (const [path, id] of [["topic", "orders"], ["group", markup], ["broker", 1], ["acls", ""], ["brokers", ""]]) {
    await open(path, { id });
    await see("Not authorized");
    assert.equal(await page.locator(".track, td code").count(), 0);
  }
  await open("");
  await see("Not fully checked", ".pill");
  await shot("guest");
  await open("load");
  await see("the totals and the clients of other users are hidden");
  assert.doesNotMatch(await page.locator("main").innerText(), /clicks|admin|(?<!Groups that are |No group is )behind/);
  await click("Log out");
  await see("Log in");
  await login("admin");
}

async function hungDisk() {
  const { id, directory, delay } = options.sick;
  symlinkSync("-1", delay); // See test/lib/sync_delay.c.
  try {
    await open("");
    await see(`node ${id}: the log directory "${directory}" is hung`, ".problem.error:has-text('disk-hung')");
    await see("Degraded", ".pill");
    await shot("hung-disk");
    await open("broker", { id });
    await see("hung", ".pill");
  } finally {
    unlinkSync(delay);
  }
  await open("");
  await see("Healthy", ".pill");
}

async function brokerFailure() {
  await open("brokers");
  await click("Light or dark");
  await see("Leader in epoch");
  await see("No replicas are moving");
  process.kill(options.follower, "SIGKILL");
  await see("fenced: no heartbeat within the session timeout");
  await see("Fenced", ".pill");
  await shot("brokers");
  await open("");
  await see("Degraded");
  await see("Under-replicated", ".pill");
  await shot("degraded");
}

await walk(cluster, records, topics, load, groups, transactionsAndAcls, protocol, withoutPermissions, hungDisk, brokerFailure);
