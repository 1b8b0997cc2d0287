// One headless Chromium page. The options come from fixture.py.
import { chromium } from "playwright-core";

export const options = JSON.parse(process.argv[2]);
export const browser = await chromium.launch({ executablePath: options.chromium, args: [
  "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync",
  "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"] });
export const page = await browser.newPage({ viewport: { width: 1280, height: 720 }, locale: "en-US", timezoneId: "UTC",
  ignoreHTTPSErrors: Boolean(options.testCertificate) });
page.setDefaultTimeout(60000);
