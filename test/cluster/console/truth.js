// Open pages follow the cluster, forms take what the commands take, and refusals say what is missing. run-interop prepares three nodes with logins.
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { options, page } from "./browser.js";
import { click, column, leave, open, see, shot, submit, walk } from "./steps.js";

const LOGIN = ["security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", "sasl.username=admin", `sasl.password=${options.password}`];
const CLIENT = ["-b", options.bootstrap, ...LOGIN.flatMap((each) => ["-X", each])];
const BROKERS = '.card:has(h2:text-is("Brokers"))';
const confirm = (values, action) => leave(() => submit(values, action));
const gone = (text, selector) => page.locator(selector).filter({ hasText: text }).first().waitFor({ state: "detached" });
const act = async (...words) => assert.equal((await fetch(`http://${options.actions}/${words.join("/")}`, { method: "POST" })).status, 204);

function dohle(line, client = CLIENT) {
  const done = spawnSync(options.dohle, [...Array.isArray(line) ? line : line.split(" "), ...client], { encoding: "utf8", input: options.password, timeout: 120000 });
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
await walk(mechanisms, otherTab, transaction, lists, throttledClient, stoppedMirror, configs, numbersAndTimes, names, aclDeletion, refusedChanges,
  missingPermissions, outages);
