// One headless Chromium page. The options come from fixture.py.
import { chromium } from "playwright-core";

export const options = JSON.parse(process.argv[2]);
export const browser = await chromium.launch({ executablePath: options.chromium, args: [
  "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync",
  "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"] });
const context = await browser.newContext({ viewport: { width: 1280, height: 720 }, locale: "en-US", timezoneId: "UTC",
  ignoreHTTPSErrors: Boolean(options.testCertificate) });
context.setDefaultTimeout(60000);
export const page = await context.newPage();
