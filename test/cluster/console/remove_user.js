// Removing users in the console, checked against the commands.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { options, page } from "./browser.js";
import { click, column, leave, open, see, shot, submit, walk } from "./steps.js";

const { markup } = options;
const dohle = (...words) => execFileSync(options.dohle, [...words, ...options.client], { encoding: "utf8", input: options.password });

/** Waits until the output of a command passes the check. */
async function until(words, check) {
  for (const deadline = Date.now() + 60000; !check(dohle(...words)); await page.waitForTimeout(100)) assert.ok(Date.now() < deadline, dohle(...words));
}

async function addAcl(principal, operation, topic, ...flags) {
  dohle("acl", "add", principal, operation, `topic:${topic}`, ...flags);
  await until(["acl", "list", `topic:${topic}`, "--principal", principal], (text) => text.includes(operation.toUpperCase()));
}

async function aUserGoesWithItsAclsAndQuotas() {
  dohle("user", "set", markup);
  dohle("quota", "set", "--user", markup, "--client", markup, "producer_byte_rate=1000");
  await addAcl(`User:${markup}`, "read", "orders");
  await open("users");
  await leave(() => submit({ user: "admin", password: options.password }, "Log in"));
  await click("Remove user");
  await see(`producer_byte_rate=1000 with the client id ${markup}`, "dialog");
  assert.deepEqual(await column(1, "dialog"), ["ACL", "Credential", "Credential", "Quota"]);
  await shot("remove-user");

  await addAcl(`User:${markup}`, "write", "later");
  await submit({ word: "remove" }, "Remove");
  await see("has changed since the preview", "dialog");
  assert.ok(dohle("user", "list").includes("SCRAM-SHA-256"));

  await click("Close");
  await click("Remove user");
  await see("TOPIC later", "dialog");
  await leave(() => submit({ word: "remove" }, "Remove"));
  await see("There are no SCRAM users");
  for (const kind of ["acl", "quota"]) await until([kind, "list"], (text) => text === "");
}

async function aDenyThatMattersStaysUnlessItIsIncluded() {
  await addAcl("User:*", "read", "orders");
  await addAcl("User:guest", "read", "orders", "--deny");
  await open("users");
  await click("Remove by name");
  await submit({ user: "nobody" }, "Preview");
  await see("has no SCRAM credential, ACL or quota", "dialog");
  await submit({ user: "guest" }, "Preview");
  await see("a DENY ACL is kept", "dialog");
  assert.deepEqual(await column(3, "dialog"), ["Keep"]);
  assert.equal(await page.locator("dialog [name=word]").count(), 0);
  await click("Include the kept ACLs");
  await see("can gain access", "dialog");
  await leave(() => submit({ word: "remove" }, "Remove"));
  await until(["acl", "list"], (text) => text.includes("User:*") && !text.includes("User:guest"));
}

await walk(aUserGoesWithItsAclsAndQuotas, aDenyThatMattersStaysUnlessItIsIncluded);
