// Open pages follow the cluster, forms take what the commands take, and refusals say what is missing. run-interop prepares three nodes with logins.
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { options, page } from "./browser.js";
import { click, column, leave, open, see, shot, submit, walk } from "./steps.js";

const LOGIN = ["security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", "sasl.username=admin", `sasl.password=${options.password}`];
const CLIENT = ["-b", options.bootstrap, ...LOGIN.flatMap((each) => ["-X", each])];
const within = (title) => `.card:has(h2:text-is("${title}"))`;
const BROKERS = within("Brokers");
const confirm = (values, action) => leave(() => submit(values, action));
const gone = (text, selector) => page.locator(selector).filter({ hasText: text }).first().waitFor({ state: "detached" });
const isTask = (request, name) => request.postData()?.includes(`"name":"${name}"`);
const act = async (...words) => assert.equal((await fetch(`http://${options.actions}/${words.join("/")}`, { method: "POST" })).status, 204);

function dohle(line, client = CLIENT, input = options.password) {
  const done = spawnSync(options.dohle, [...Array.isArray(line) ? line : line.split(" "), ...client], { encoding: "utf8", input, timeout: 120000 });
  assert.equal(done.status, 0, done.stderr);
  return done;
}

async function login(user) {
  await open("protocol");
  if (await page.getByRole("button", { name: "Log out" }).count()) await leave(() => click("Log out"));
  await confirm({ user, password: options.password }, "Log in");
}

/** The listener has PLAIN first, and only carl is a SCRAM user. */
async function mechanisms() {
  await leave(() => click("Log out"));
  const refusals = new Set();
  for (const user of ["carl", "guest", "nobody"]) {
    await submit({ user, password: "wrong" }, "Log in");
    refusals.add(await page.locator("form:has(button:enabled) .notice").textContent());
  }
  assert.match([...refusals].join("|"), /^the broker rejected the SASL login[^|]*$/);
  await login("carl");
  await see("carl on node 1", "#account");
  await login("admin");
}

async function otherTab() {
  const other = await page.context().newPage();
  await other.goto(`http://${options.controller}/#/users`);
  await other.getByRole("cell", { name: "carl" }).waitFor();
  await leave(() => click("Log out"));
  await other.getByRole("heading", { name: "Log in" }).waitFor();
  assert.doesNotMatch(await other.locator("body").innerText(), /admin|carl/);
  await login("admin");
  await other.getByRole("cell", { name: "carl" }).waitFor();
  await other.close();
}

async function transaction() {
  await open("transactions");
  await see("Ongoing", "td");
  await act("commit");
  await see("CompleteCommit", "td");
}

/** Each list is open in a tab of its own while commands change the cluster. */
async function lists() {
  dohle("topic create brief --replication-factor 1");
  const tabs = [];
  for (const [path, text, change, undo] of [
    ["acls", "User:late", "acl add User:late read topic:orders", "acl remove User:late read topic:orders"],
    ["topic?id=orders&tab=Access", "User:late"], ["users", "late", "user set late"],
    ["quotas", "late", "quota set --client late producer_byte_rate=1", "quota delete --client late"],
    ["topics?q=late", "late", "topic create late", "topic delete late --yes"],
    ["topic?id=brief&tab=Settings&q=retention.bytes", "123456789", "topic alter brief --config retention.bytes=123456789"],
    ["topic?id=brief&tab=Partitions", "Partitions7", "topic alter brief --partitions 7"],
  ]) {
    const tab = await page.context().newPage();
    await tab.goto(`http://${options.controller}/#/${path}`);
    await tab.locator("main[aria-busy=false] tbody").first().waitFor();
    tabs.push({ tab, shown: tab.locator("td, .tiles").filter({ hasText: text }).first(), change, undo });
  }
  for (const { shown } of tabs) assert.equal(await shown.count(), 0);
  for (const { change } of tabs) if (change) dohle(change);
  for (const { shown } of tabs) await shown.waitFor();
  for (const { undo } of tabs) if (undo) dohle(undo);
  dohle("topic delete brief --yes");
  for (const { shown, undo } of tabs) if (undo) await shown.waitFor({ state: "detached" });
  await tabs.at(-1).tab.getByText(/does not exist.*Last read at/).waitFor();
  for (const { tab } of tabs) await tab.close();
}

async function newTab(path) {
  const tab = await page.context().newPage();
  await tab.goto(`http://${options.controller}/#/${path}`);
  await tab.locator("main[aria-busy=false]:not(:has([aria-busy=true]))").waitFor();
  return tab;
}

async function groupLists() {
  const tabs = [await newTab("groups?q=tardy"), await newTab("topic?id=orders&tab=Consumers")];
  const rows = tabs.map((tab) => tab.locator("tr", { hasText: "tardy" }));
  for (const [offset, lag] of [[1000, "300"], [1258, "42"]]) {
    dohle(`group reset-offsets tardy -t orders:0 --to-offset ${offset}`);
    for (const row of rows) await row.locator(`td[data-label=Lag]:text-is("${lag}")`).waitFor();
  }
  assert.deepEqual(await tabs[0].locator("td:first-child").allTextContents(), ["tardy"]);
  dohle("group delete tardy");
  for (const row of rows) await row.waitFor({ state: "detached" });
  for (const tab of tabs) await tab.close();
}

/** Describe on the cluster lists every group. Each further request for such a group would be in the audit log. */
async function refusedGroups() {
  dohle("acl add User:guest describe cluster");
  await login("guest");
  await open("groups");
  await see("idle", "td");
  await see("this needs Describe on the group", ".notice");
  const asked = [];
  const record = (request) => isTask(request, "groups") && asked.push(request.postData());
  page.on("request", record);
  for (let reading = 0; reading < 2; reading++) await page.waitForResponse((response) => /"ListGroups".*"broker":3/.test(response.request().postData() ?? ""));
  page.off("request", record);
  assert.deepEqual(asked, []);
  await see("this needs Describe on the group", ".notice");
  dohle("acl remove User:guest describe cluster");
  await login("admin");
}

/** "busy" has a member with orders-0 and orders-1, which has never committed. */
async function stuckAtFirstRecord() {
  const expected = "no commit, up to 1,300";
  await open("groups", { q: "busy" });
  assert.deepEqual([await column(3), await column(4), await column(6)], [["Stable"], ["orders"], [expected]]);
  assert.match((await column(7))[0], /^[1-9][\d,]*$/);
  await open("topic", { id: "orders", tab: "Consumers", q: "busy" });
  assert.deepEqual([await column(5), await column(6)], [["2"], [expected]]);
  await open("group", { id: "busy" });
  await see(new RegExp(`Total lag${expected}Lag in seconds[1-9]`), ".tiles");
}

async function subjectVersions() {
  for (const id of ["growing", "ending"]) dohle(`schema register ${id} - --format avro`, CLIENT, '"int"');
  const [latest, differences, ending] = [await newTab("subject?id=growing"), await newTab("subject?id=growing&tab=Differences"), await newTab("subject?id=ending")];
  for (const tab of [latest, differences, ending]) await tab.getByRole("button", { name: "Delete version 1" }).waitFor();
  dohle("schema register growing - --format avro", CLIENT, '"long"');
  dohle("schema delete ending --yes");
  await latest.locator("pre", { hasText: '"long"' }).waitFor();
  await latest.getByRole("button", { name: "Delete version 2" }).waitFor();
  assert.deepEqual(await latest.locator(`${within("Versions")} td:first-child`).allTextContents(), ["1", "2"]);
  await differences.locator("ins", { hasText: '"long"' }).waitFor();
  await ending.locator(".notice", { hasText: /not found/i }).waitFor();
  assert.equal(await ending.locator("main :is(pre, button)").count(), 0);
  for (const tab of [latest, differences, ending]) await tab.close();
}

async function recordTimes() {
  const day = 86400000;
  const timestamps = { epoch: 5000, old: Date.now() - 9 * day, recent: Date.now() - 3 * day, today: Date.now() - 60000 };
  dohle("topic create dated");
  dohle("produce dated --format json", CLIENT, Object.entries(timestamps).map(([key, timestamp]) => JSON.stringify({ key, value: "v", timestamp })).join("\n"));
  await open("topic", { id: "dated" });
  await confirm({ at: "-7d", until: "-1d" }, "Show");
  assert.deepEqual(await column(4), ["recent"]);
  const link = new URLSearchParams(page.url().split("?")[1]);
  assert.match(`${link.get("at")} ${link.get("until")}`, /^\d{4}-\S+Z \d{4}-\S+Z$/);
  const tokyo = await page.context().browser().newPage({ timezoneId: "Asia/Tokyo", storageState: await page.context().storageState() });
  await tokyo.goto(page.url());
  await tokyo.locator("main .card[aria-busy=false]").waitFor();
  assert.deepEqual([tokyo.url(), await tokyo.locator("td:nth-child(4)").allTextContents()], [page.url(), ["recent"]]);
  assert.equal(Date.parse(`${(await tokyo.locator("[name=at]").inputValue()).replace(" ", "T")}+09:00`), Date.parse(link.get("at")));
  await tokyo.close();
  for (const [at, until, keys] of [["-10d", "now", ["old", "recent", "today"]], ["4000", "1970-01-01 00:01", ["epoch"]], ["-1h", "1700000000000000", ["today"]]]) {
    await open("protocol");
    await leave(() => page.goto(`http://${options.controller}/#/topic?${new URLSearchParams({ id: "dated", from: "Time", at, until })}`));
    assert.deepEqual(await column(4), keys, at);
  }
  await open("topic", { id: "dated", from: "Time", at: "2026-02-30T00:00:00Z" });
  await see("Enter a time such as", ".notice");
  await confirm({ at: "-1h" }, "Show");
  assert.deepEqual(await column(4), ["today"]);
  dohle("topic delete dated --yes");
}

async function versions() {
  const { brokers } = JSON.parse(dohle("cluster brokers --json").stdout);
  await open("brokers");
  await see("Dohle", "td[data-label=Version]");
  assert.deepEqual(await page.locator("td[data-label=Version]").allTextContents(), [0, 1, 2].map((i) => `Dohle ${brokers[i].version}`));
}

/** The page stays open while a topic begins and ceases to need every broker. */
async function stopping() {
  const [STOP, SPARE] = [within("Stopping this node"), within("Topics that can spare no broker")];
  const overview = await newTab("");
  await open("broker", { id: 2 });
  await see("Safe to stop", `${STOP} .good`);
  dohle("topic create strict --replication-factor 3 --config min.insync.replicas=3");
  await see("Not safe to stop", `${STOP} .warn`);
  await see("strict-0 would refuse acks=all writes", STOP);
  const { obstacles } = JSON.parse(spawnSync(options.dohle, ["cluster", "health", "--without", "2", "--json", ...CLIENT], { encoding: "utf8" }).stdout).without;
  const commands = await page.locator(`${STOP} .command`).allTextContents();
  assert.deepEqual(commands, obstacles.flatMap((obstacle) => obstacle.commands));
  await shot("not-safe-to-stop");
  await overview.locator(SPARE).getByRole("link", { name: "strict" }).waitFor();
  for (const command of commands) dohle(command.replace("dohle ", ""));
  await see("Safe to stop", `${STOP} .good`);
  await overview.locator(SPARE).waitFor({ state: "detached" });
  await overview.close();
  await page.route("**/api/task", (route) => (isTask(route.request(), "health") ? route.abort() : route.continue()));
  await gone("Safe to stop", `${STOP} .pill`);
  await page.unrouteAll({ behavior: "ignoreErrors" });
  dohle("topic delete strict --yes");
}

/** A broker needs many minutes to measure growth, so the disk is added to the real response. The suite cluster/without checks the forecast. */
async function fillingDisk() {
  const disk = { broker: 2, directory: options.markup, freeBytes: 6e9, growthBytesPerHour: 2e9, fullInSeconds: 10800, topics: [{ topic: "clicks" }] };
  await page.route("**/api/task", async (route) => {
    if (!isTask(route.request(), "health")) return route.continue();
    const json = await (await route.fetch()).json();
    json.result.health.fillingDisks.push(disk);
    return route.fulfill({ json });
  });
  await open("");
  await see(`Full in about 3 h Broker 2, ${options.markup}: 6 GB are free, and the logs grow by 2 GB an hour, most of all clicks.`, within("Disks that will be full"));
  await see("Needs attention", "header .warn");
  await shot("filling-disk");
  await page.unrouteAll({ behavior: "ignoreErrors" });
  await gone("Disks that will be full", "h2");
}

async function connections() {
  const CONNECTIONS = within("Connections");
  await act("linger", 210);
  await open("load");
  await see(/first 200 of [2-9]\d\d, by user/, CONNECTIONS);
  await see("1–10 of 200", CONNECTIONS);
  await act("release");
  await act("linger", 1);
  await gone("These are the first", `${CONNECTIONS} p`);
  const listed = dohle("client list --json").stdout.trim().split("\n").map((line) => JSON.parse(line)).find((row) => row.clientId === `${options.markup}0`);
  await click("Client id", CONNECTIONS);
  while (!(await column(3, CONNECTIONS)).includes(listed.clientId)) await click("Next", CONNECTIONS);
  const cells = await page.locator(`${CONNECTIONS} tr`, { hasText: listed.clientId }).locator("td").allTextContents();
  assert.deepEqual([0, 1, 4, 7].map((i) => cells[i]), ["admin", `${listed.address}:${listed.port}`, "2", "Metadata"]);
  await page.locator(CONNECTIONS).scrollIntoViewIfNeeded();
  await shot("connections");
  await act("release");
  await login("guest");
  await open("load");
  assert.equal(await page.locator(CONNECTIONS).count(), 0);
  const refusal = await page.evaluate(async () => (await import("./console/api.js")).task("connections", { limit: 9 }).catch((error) => error.message));
  assert.match(refusal, /this needs Describe on the cluster/);
  await open("broker", { id: 2 });
  await see("You lack the Describe permission on the cluster", within("Stopping this node"));
  await login("admin");
}

/** The client is delayed for about five seconds after each request. */
async function throttledClient() {
  dohle("quota set --client flood producer_byte_rate=1000");
  await open("load");
  await act("flood");
  await see(/^flood.*[1-9][\d,.]* ms\/s$/, "tr");
  for (let reading = 0; reading < 6; reading++) {
    const { result } = await (await page.waitForResponse((response) => response.ok() && response.request().postData()?.includes('"name":"load"'))).json();
    const rows = [result.clients.find((row) => row.clientId === "flood"), result.topics.find((row) => row.topic === "clicks")];
    assert.ok(rows.every((row) => row?.throttleMsPerSec > 0), JSON.stringify(rows));
    assert.ok([...rows, ...result.brokers].every((row) => row.throttleMsPerSec <= 1000), JSON.stringify(result));
  }
  await act("calm");
  dohle("quota delete --client flood");
}

async function stoppedMirror() {
  dohle("topic create rates", ["-b", options.source]);
  const mirror = spawn(options.dohle, ["mirror", "run", "-t", "rates", "--interval", "1", "--from", options.source, ...CLIENT], { stdio: "ignore" });
  try {
    await open("mirrors");
    await see("Running", ".good");
    await see("Ready", ".good");
    assert.doesNotMatch(dohle("mirror status").stderr, /not reported/);
  } finally {
    mirror.kill("SIGKILL");
  }
  await see(/^ratesmirrorNot reportingReady/, "tr");
  assert.equal(await page.locator("main .good").count(), 0);
  for (const line of ["mirror status", `mirror status --from ${options.source}`]) assert.match(dohle(line).stderr, /the mirror of "rates" has not reported for \d+ s/);
  await open("topics");
  await see("Mirror: not reporting", ".warn");
  dohle("topic delete rates --yes");
}

async function edit(name, value) {
  await open("topic", { id: "orders", tab: "Settings", q: name });
  await click("Edit", `tr:has(span:text-is("${name}"))`);
  await submit({ value }, "Save");
}

async function configs() {
  await edit("retention.ms", "86400");
  await see(/1 minute.*can delete.*1.?300/, "dialog .notice");
  await edit("retention.ms", "1 fortnight");
  await see("Hint: retention.ms takes a whole number", "dialog .notice");
  await edit("retention.ms", "1d");
  await see("86400000 (1 day)", "td");
  await edit("max.message.bytes", "2,097,152");
  await see("2097152 (2 MiB)", "td");
  await open("topic", { id: "accounts", tab: "Settings", q: "cleanup.policy" });
  await click("Edit");
  await submit({ value: "delete" }, "Save");
  await see("from compact to delete", "dialog .notice");
  await open("topics");
  await click("Create topic");
  await submit({ topic: "typed", settings: "retention.hours=24" }, "Create");
  await see("did you mean retention.ms?", "dialog .notice");
  await confirm({ settings: "retention.ms=2w\nsegment.bytes=64MiB" }, "Create");
  assert.match(dohle("config describe --topic typed --json").stdout, /1209600000[^]*67108864/);
  dohle("topic delete typed --yes");
}

async function numbersAndTimes() {
  await open("group", { id: "idle" });
  await click("Reset offsets");
  for (const [label, value, target] of [["Offset", "1,235", "1235"], ["Shift", "+1,001", "1001"], ["Time", "-7d", "0"], ["Time", "now", "1300"]]) {
    await submit({ to: { label }, value }, "Preview");
    await page.locator(".preview tbody").waitFor();
    assert.deepEqual(await column(3, ".preview"), [target], value);
  }
  await submit({ value: "1700000000" }, "Preview");
  await see("append 000 to seconds", "dialog .notice");
  const abroad = await page.context().browser().newPage({ timezoneId: "Europe/Berlin", storageState: await page.context().storageState() });
  await abroad.goto(`http://${options.controller}/#/protocol`);
  const times = await abroad.evaluate(async (texts) => {
    const { readTime } = await import("./console/ui.js");
    return Promise.all(texts.map(async (text) => new Date(await readTime(text)).toJSON()));
  }, ["2026-01-15 12:00", "2026/07/15 12:00", "2026-07-15T12:00Z"]);
  assert.deepEqual(times, ["2026-01-15T11:00:00.000Z", "2026-07-15T10:00:00.000Z", "2026-07-15T12:00:00.000Z"]);
  await abroad.close();
}

async function names() {
  for (const [values, warning] of [[{ user: "User:carl" }, 'does not apply to the user "carl"'], [{ user: "carl " }, "ends with a space"],
    [{ user: "crla" }, "is not a SCRAM user"], [{ user: "carll" }, 'did you mean "carl"?'], [{ '"client-id"': "flood " }, "client id begins or ends"]]) {
    await open("quotas");
    await click("Set quota");
    await submit({ ...values, value: "1,235" }, "Save");
    await see(warning, "dialog .notice");
  }
  assert.equal(dohle("quota list --json").stdout, "");
  await open("quotas");
  await click("Set quota");
  await confirm({ user: "carl", value: "1,235" }, "Save");
  await see("1,235 (1.2 kB/s)", "td");
  assert.match(dohle("quota set --user User:carl producer_byte_rate=1").stderr, /only ACLs have User:/);
  await open("users");
  await click("Add user");
  await submit({ user: "User:carl", password: "x", repeated: "x" }, "Save");
  await see("only ACLs have User:", "dialog .notice");
  await open("acls");
  await click("Grant access");
  for (const [principal, topic, label, expected] of [["User:carl", "orders", "Literal", []], ["User:carl", "ord", "Prefixed", []],
    ["User:carll", "ordres", "Literal", ["carl", "orders"]], ["User:admin", "zebra-", "Prefixed", ["zebra-"]]]) {
    await submit({ principal, topic, topicPattern: { label } }, "Preview");
    await page.locator(".preview tbody").waitFor();
    assert.deepEqual((await page.locator(".preview .notice").allTextContents()).map((text) => /"([^"]*)"[.?]$/.exec(text)?.[1]), expected);
  }
}

async function aclDeletion() {
  for (const more of ["", " --prefixed", " --host 192.0.2.7", " --prefixed --host 192.0.2.7"]) dohle(`acl add User:twin read topic:orders${more}`);
  dohle("acl add User:carl alter cluster");
  await login("carl");
  await open("acls", { q: "twin" });
  await page.locator("tbody tr").nth(3).waitFor();
  const texts = new Set();
  for (let row = 1; row <= 4; row++) {
    await click("Delete ACL", `tbody tr:nth-child(${row})`);
    await see("Type delete", "dialog");
    texts.add(await page.locator("dialog").innerText());
    await click("Close");
  }
  assert.deepEqual([texts.size, [...texts].filter((text) => text.includes("Warning"))], [4, []]);
  await open("acls", { q: "User:carl" });
  await click("Delete ACL");
  await see("you will not be able to add this one again", "dialog .notice");
  await confirm({ word: "delete" }, "Delete");
  await see("this needs Describe on the cluster");
  await login("admin");
}

async function refusedChanges() {
  await open("topic", { id: "missing", tab: "Partitions" });
  await see("does not exist on this broker (UNKNOWN_TOPIC_OR_PARTITION). The Topics page", ".notice");
  await open("topic", { id: "accounts", tab: "Partitions" });
  await click("Delete records");
  await submit({ to: { label: "All records" } }, "Preview");
  await see(/compacted topic cannot be deleted.* Hint: produce a tombstone/, "dialog .notice");
  await open("group", { id: "busy" });
  await click("Delete group");
  await submit({ word: "delete" }, "Delete");
  await see("still has members (NON_EMPTY_GROUP). Stop the group's consumers first.", "dialog .notice");
  await open("group", { id: "idle" });
  await click("Reset offsets");
  await submit({ topic: "ordres" }, "Preview");
  await see(/describe it Hint: did you mean "orders"\?$/, "dialog .notice");
  await open("subjects");
  await click("Register schema");
  await submit({ subject: "orders-value", schema: "{" }, "Preview");
  await see("not a valid Avro schema", "dialog .notice");
  await submit({ schema: '"int"' }, "Preview");
  await see('There is no subject "orders-value" yet', "dialog .notice");
}

async function missingPermissions() {
  dohle("acl add User:guest describe topic:payments");
  await login("guest");
  for (const [path, query, ...needs] of [
    ["acls", {}, "Describe on the cluster"], ["users", {}, "Describe on the cluster"], ["quotas", {}, "DescribeConfigs on the cluster"],
    ["brokers", {}, "Describe on the cluster"], ["broker", { id: 2 }, "Describe on the cluster", "DescribeConfigs on the cluster"],
    ["topic", { id: "orders" }, "Describe on the topic"], ["topic", { id: "payments", tab: "Settings" }, "DescribeConfigs on the topic"],
    ["topic", { id: "payments", tab: "Partitions" }, "Describe on the cluster"], ["group", { id: "idle" }, "Describe on the group"],
  ]) {
    await open(path, query);
    for (const need of needs) await see(`this needs ${need}`, ".notice");
    assert.doesNotMatch(await page.locator("main").innerText(), /a permission/);
  }
  for (const [action, values, button, need] of [["Add partitions", { partitions: "9" }, "Preview", "Alter"], ["Delete topic", { word: "payments" }, "Delete", "Delete"]]) {
    await open("topic", { id: "payments", tab: "Settings" });
    await page.getByRole("button", { name: action }).evaluate((element) => { element.disabled = false; }); // As if the permission had just ended.
    await click(action);
    await submit(values, button);
    await see(`this needs ${need} on the topic`, "dialog .notice");
  }
  await login("admin");
}

const brokerIs = (id, state) => see(new RegExp(`^${id}(${state})`), `${BROKERS} tr`);

/** The page stays open throughout. */
async function outages() {
  await open("");
  await see("Healthy", "header .good");
  await page.route("**/api/kafka", (route) => (route.request().postDataJSON().broker === 2 ? route.fulfill({ status: 500, body: "no broker 2" }) : route.continue()));
  await see("Some figures may be missing: no broker 2", ".notice"); // A real outage shows this only if a reading comes before the failover.
  await page.unrouteAll({ behavior: "ignoreErrors" });
  await act("kill", 2);
  await brokerIs(2, "Fenced");
  await see("2 of 3", ".tiles");
  await see("dohle explain broker 2", ".problem[open]");
  await see("dohle cluster remove-controller 2", ".problem");
  assert.doesNotMatch(await page.locator(".problems").textContent(), /\b(ID|TOPIC|PARTITION)\b/);
  await shot("node-down");
  await act("start", 2);
  await see("Healthy", "header .good");
  await gone("", "main .notice");
  await act("pause", 3);
  await brokerIs(3, "Fenced|Not responding");
  await see("broker-down", ".problem");
  assert.match(await page.locator(".tiles").textContent(), /2 of 3/);
  await act("resume", 3);
  await see("Healthy", "header .good");
  await see("3 of 3", ".tiles");
  await act("kill", 2, 3);
  await see("1 of 3", ".tiles");
  assert.deepEqual(await column(2, BROKERS), ["Active", "Not responding", "Not responding"]);
  await act("kill", 1);
  await see("Last read at", ".notice");
  await see("the check failed", ".unchecked");
  assert.equal(await page.locator("main .good").count(), 0);
}

dohle("user set carl");
await login("admin");
await walk(mechanisms, otherTab, transaction, lists, groupLists, refusedGroups, stuckAtFirstRecord, recordTimes, versions, stopping, fillingDisk, connections,
  subjectVersions, throttledClient, stoppedMirror, configs, numbersAndTimes, names, aclDeletion, refusedChanges, missingPermissions, outages);
