// The time from navigation, with nothing cached, to the first frame of the complete page.
import assert from "node:assert/strict";
import { browser, options, page } from "./browser.js";

for (const path of ["", "brokers", "broker?id=1", "topics", "topic?id=topic-1", "groups", "group?id=group-1", "transactions"]) {
  const times = [];
  for (let run = 0; run < 5; run++) {
    await page.goto("about:blank");
    await page.goto(`http://${options.address}/#/${path}`, { waitUntil: "commit" });
    times.push(await page.evaluate(() => new Promise((resolve) => {
      const check = () => (globalThis.document.querySelector("main[aria-busy=false]") ? resolve(performance.now()) : globalThis.requestAnimationFrame(check));
      check();
    })));
    assert.deepEqual(await page.locator(".notice, .problem").allTextContents(), []);
  }
  times.sort((a, b) => a - b);
  console.log(`${(path || "overview").padEnd(18)} median ${times[2].toFixed(0)} ms, slowest ${times[4].toFixed(0)} ms`);
}
await browser.close();
