// Access, users, partitions and schemas: first as an administrator, then as a guest who may only look. run-interop prepares the cluster.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { options, page } from "./browser.js";
import { click, column, leave, open, see, shot, submit, walk } from "./steps.js";

const { markup } = options;
const record = (...fields) => JSON.stringify({ type: "record", name: "Order", fields });
const [FIRST, SECOND, INCOMPATIBLE] = [record(), record({ name: "n", type: "int", default: 1 }), record({ name: "m", type: "int" })];
const confirm = (values, action) => leave(() => submit(values, action));
const within = (title) => `.card:has(h2:text-is("${title}"))`;

function run(user, password, mechanism, ...words) {
  const settings = ["security.protocol=SASL_PLAINTEXT", `sasl.mechanism=${mechanism}`, `sasl.username=${user}`, `sasl.password=${password}`];
  return spawnSync(options.dohle, [...words, "--json", "-b", options.bootstrap, ...settings.flatMap((each) => ["-X", each])], { encoding: "utf8", timeout: 120000 });
}

const dohle = (...words) => run("admin", options.password, "PLAIN", ...words).stdout.split("\n").filter(Boolean).map((line) => JSON.parse(line));
const aclsOf = (principal) => dohle("acl", "list", "--principal", principal).map((a) => `${a.operation} ${a.resourceType} ${a.patternType} ${a.resourceName}`);
const logsIn = (user, password) => run(user, password, "SCRAM-SHA-256", "user", "whoami").status === 0;

/** A broker learns of a new password shortly after the controller. */
async function awaitLogin(user, password) {
  for (let attempt = 0; !logsIn(user, password); attempt++) assert.ok(attempt < 100);
}

async function login(user) {
  await open("users");
  await confirm({ user, password: options.password, mechanism: { label: "PLAIN" } }, "Log in");
}

async function ownGroups() {
  await open("users");
  await click("Single sign-on");
  await see("You are User:alice");
  assert.deepEqual(await column(1, within("Your login")), ["Group:/analysts", `Group:${markup}`].sort((a, b) => a.localeCompare(b)));
  await see("Not authorized", within("SCRAM users"));
  await shot("own-groups");
  await leave(() => click("Log out"));
}

async function passwords() {
  await login("admin");
  await see("You are User:admin super user");
  await click("Add user");
  await submit({ user: "shop", password: "first", repeated: "other" }, "Save");
  await see("The passwords differ", "dialog");
  await submit({ user: "grüße", repeated: "first" }, "Save");
  await see("printable ASCII", "dialog");
  await shot("add-user");
  await confirm({ user: "shop" }, "Save");
  assert.deepEqual(await column(2, within("SCRAM users")), ["SCRAM-SHA-256, SCRAM-SHA-512"]);
  await awaitLogin("shop", "first");
  await shot("users");
  await click("Add user");
  await submit({ user: "shop", password: "x", repeated: "x" }, "Save");
  await see("This user exists", "dialog");
  await click("Close");
  await click("Set password");
  await submit({ password: "second-canary ", repeated: "second-canary " }, "Save");
  await see("ends with a space", "dialog");
  await confirm({}, "Save anyway");
  await click("Set password");
  await confirm({ password: "second-canary", repeated: "second-canary" }, "Save");
  await awaitLogin("shop", "second-canary");
  assert.ok(!logsIn("shop", "first"));
}

async function grants() {
  await open("topic", { id: "orders", tab: "Access" });
  await click("Grant access");
  await submit({ principal: "User:shop", transactional: "shop-", transactionalPattern: { label: "Prefixed" } }, "Preview");
  await see("TransactionalId", "dialog td");
  await shot("grant");
  await confirm({}, "Grant");
  assert.deepEqual(aclsOf("User:shop"), ["WRITE TOPIC LITERAL orders", "WRITE TRANSACTIONAL_ID PREFIXED shop-"]);
  await see("User:shop*not allowedallowed", `${within("Who may read and write")} tr`);
  await open("acls");
  await click("Grant access");
  await submit({ principal: `Group:${markup}`, role: { label: "Consumer" }, topic: "orders" }, "Preview");
  await see("group.id", "dialog");
  await submit({ group: "billing" }, "Preview");
  await confirm({}, "Grant");
  assert.deepEqual(aclsOf(`Group:${markup}`), ["READ TOPIC LITERAL orders", "READ GROUP LITERAL billing"]);
}

async function checkedAcls() {
  await open("acls");
  await click("Add ACL");
  for (const [principal, resource, warning] of [["User:shop ", "orders", "ends with a space"], ["group:x", "orders", "write Group:NAME"],
    ["User:shop", "orders*", "choose the pattern Prefixed"], ["Group:contractors", "orders", "it can stop User:shop"]]) {
    await submit({ principal, resource, permission: { label: "Deny" }, operation: { label: "Write" } }, "Preview");
    await see(warning, "dialog .notice");
  }
  assert.deepEqual(aclsOf("Group:contractors"), []);
  await shot("add-acl");
  await confirm({}, "Add");
  dohle("acl", "add", "User:shop ", "read", "topic:orders", "--deny");
  await open("topic", { id: "orders", tab: "Access" });
  await see("Group:contractors*not alloweddenied", "tr");
  await see("lacks the groups claim", ".notice");
  await see('"User:shop " has a space', "td");
  await shot("access");
}

async function partitions() {
  await open("topic", { id: "orders" });
  await click("Add partitions");
  await submit({ partitions: "3" }, "Preview");
  await see("cannot be undone", "dialog");
  assert.equal(dohle("topic", "describe", "orders")[0].partitions.length, 1);
  await shot("add-partitions");
  await confirm({}, "Add");
  assert.deepEqual(await column(1), ["0", "1", "2"]);
  await open("topic", { id: "__consumer_offsets", tab: "Settings" });
  await click("Add partitions");
  await submit({ partitions: "99" }, "Preview");
  await see("lose their committed offsets", "dialog");
  await submit({ word: "" }, "Add");
  await see("Nothing was changed", "dialog");
}

async function stuckGroup() {
  await open("group", { id: "stuck" });
  await shot("stuck-group");
  await leave(() => page.locator(within("Offsets")).getByRole("link", { name: "2", exact: true }).click());
  assert.deepEqual([(await column(3))[0], (await column(5))[0]], ["2", "poison"]);
}

async function register(values) {
  await click("Register schema");
  await submit(values, "Preview");
  await confirm({}, "Register");
}

async function schemas() {
  await open("subjects");
  await click("Register schema");
  for (const [schema, problem] of [[" ", /the schema is empty/], ["{", /not a valid Avro schema/]]) {
    await submit({ subject: "orders-value", schema }, "Preview");
    await see(problem, "dialog .notice");
  }
  await click("Close");
  await register({ subject: "orders-value", schema: FIRST });
  await register({ schema: SECOND });
  await see("Version2", ".tiles");
  await shot("subject-actions");
  await click("Register schema");
  await submit({ schema: INCOMPATIBLE }, "Preview");
  await see("not compatible", "dialog .notice");
  await see(/^Order.m: the field/, "dialog pre");
  await shot("register-schema");
  await click("Close");
  await click("Delete version 2");
  await confirm({ word: "delete" }, "Delete");
  assert.deepEqual(await column(1, within("Versions")), ["1"]);
  await open("subjects");
  await register({ subject: markup, schema: '["null", "Order"]', references: "Order=orders-value:1" });
  await see("orders-value", `${within("References")} td`);
  await click("Delete subject");
  await confirm({ word: markup }, "Delete");
  assert.deepEqual(await column(1), ["orders-value"]);
}

/** The guest may describe the cluster and the topic. */
async function denied() {
  await leave(() => click("Log out"));
  await login("guest");
  await see("You are in no group");
  const secret = { password: "x", repeated: "x" };
  for (const [path, query, action, ...steps] of [
    ["users", {}, "Add user", [{ user: "other", ...secret }, "Save"]], ["users", {}, "Set password", [secret, "Save"]],
    ["topic", { id: "orders", tab: "Access" }, "Grant access", [{ principal: "User:other" }, "Preview"], [{}, "Grant"]],
    ["acls", {}, "Add ACL", [{ principal: "User:other", resource: "orders" }, "Preview"], [{}, "Add"]],
    ["topic", { id: "orders", tab: "Access" }, "Add partitions", [{ partitions: "9" }, "Preview"]],
    ["subjects", {}, "Register schema", [{ subject: "orders-key", schema: FIRST }, "Preview"], [{}, "Register"]],
    ["subject", { id: "orders-value" }, "Register schema", [{ schema: SECOND }, "Preview"], [{}, "Register"]],
    ["subject", { id: "orders-value" }, "Delete version 1", [{ word: "delete" }, "Delete"]],
    ["subject", { id: "orders-value" }, "Delete subject", [{ word: "orders-value" }, "Delete"]],
  ]) {
    await open(path, query);
    const control = page.getByRole("button", { name: action, exact: true });
    assert.ok(await control.isDisabled(), action);
    await control.evaluate((element) => { element.disabled = false; }); // As if the permission had ended after the page was opened.
    await click(action);
    for (const [values, button] of steps) await submit(values, button);
    await see("Not authorized", "dialog");
  }
  await open("subject", { id: "orders-value" });
  assert.deepEqual(await column(1, within("Versions")), ["1"]);
  assert.deepEqual([aclsOf("User:other"), dohle("user", "list").length, dohle("topic", "describe", "orders")[0].partitions.length], [[], 2, 3]);
  assert.ok(logsIn("shop", "second-canary"));
  dohle("acl", "remove", "User:guest", "describe", "cluster");
  await open("topic", { id: "orders", tab: "Access" });
  await see("You may readNo", ".tiles");
  await see("you need the Describe permission on the cluster");
}

await walk(ownGroups, passwords, grants, checkedAcls, partitions, stuckGroup, schemas, denied);
