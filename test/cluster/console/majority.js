// Two of three nodes are dead, so no controller can fence them.
import assert from "node:assert/strict";
import { options } from "./browser.js";
import { column, open, see, shot, walk } from "./steps.js";

async function lostMajority() {
  await open("", {}, options.broker);
  await see("quorum-no-leader", ".problem");
  await see("1 of 3");
  assert.deepEqual(await column(2, '.card:has(h2:text-is("Brokers"))'), ["Active", "Not responding", "Not responding"]);
  await shot("lost-majority");
}

await walk(lostMajority);
