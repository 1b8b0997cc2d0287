// The lists show what the healthy broker sends while the requests to broker 2 never end.
import assert from "node:assert/strict";
import { options, page } from "./browser.js";
import { column, see, walk } from "./steps.js";

async function frozenBroker() {
  let thaw;
  const thawed = new Promise((resolve) => { thaw = resolve; });
  await page.route("**/console/api/kafka", async (route) => {
    if (route.request().postDataJSON().broker === 2) await thawed;
    await route.continue();
  });
  for (const [path, text] of [["groups", "billing"], ["transactions", "no transactional ids"], ["topics", "far"]]) {
    await page.goto(`http://${options.broker}/#/${path}`);
    await see(text, "main[aria-busy=false]:has([aria-busy=true])");
  }
  await see("3", "tr:has-text('near') td:nth-child(5)");
  assert.equal((await column(5))[(await column(1)).findIndex((name) => name.startsWith("far"))], "–");
  thaw();
  await see("3", "tr:has-text('far') td:nth-child(5)");
}

await walk(frozenBroker);
