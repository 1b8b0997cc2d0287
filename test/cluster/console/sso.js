// Single sign-on as alice, who may describe the topic orders and nothing else. With `options.form`, the provider asks for her password.
import assert from "node:assert/strict";
import { options, page } from "./browser.js";
import { click, open, see, submit, walk } from "./steps.js";

async function wrongState() {
  await page.goto(`http://${options.broker}/?state=wrong&code=wrong`);
  await see("the state is not");
  await see("Single sign-on");
}

async function logIn() {
  await open("topics", {}, options.broker);
  await click("Single sign-on");
  if (options.form) await submit({ username: "alice", password: options.password }, "Sign In");
  await see("alice on node", "#account");
  await see("orders", "td");
  assert.equal(page.url(), `http://${options.broker}/#/topics?`);
  assert.doesNotMatch(await page.locator("main").innerText(), /payroll/);
}

async function denied() {
  await open("topic", { id: "orders", tab: "Partitions" }, options.broker);
  await see("You lack the Delete permission");
  // As if the permission had ended after the page was opened.
  await page.getByRole("button", { name: "Delete topic", disabled: true }).evaluate((element) => { element.disabled = false; });
  await click("Delete topic");
  await submit({ word: "orders" }, "Delete");
  await see("Not authorized", "dialog");
  await click("Close");
}

async function logOut() {
  await click("Log out");
  await see("Single sign-on");
  await page.reload();
  await see("Single sign-on");
}

await walk(wrongState, logIn, denied, logOut);
