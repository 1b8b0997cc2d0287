// What the walks share: actions on the page, screenshots, and running a list of steps.
import assert from "node:assert/strict";
import { browser, options, page } from "./browser.js";

const PHONE = { width: 390, height: 800 };
const problems = [];
page.on("pageerror", (error) => problems.push(error.stack));
page.on("dialog", (dialog) => { problems.push("markup was executed"); return dialog.dismiss(); });
page.on("console", (message) => /Content.Security.Policy|Trusted/.test(message.text()) && problems.push(message.text()));

export const see = (text, selector = "main") => page.locator(selector).filter({ hasText: text }).first().waitFor();
export const click = (name, within = "body") => page.locator(within).getByRole("button", { name, exact: true }).first().click();
export const column = (index, within = "main") => page.locator(`${within} tbody td:nth-child(${index})`).allTextContents();

/** Waits until the action has replaced the page and the new one is loaded. */
export async function leave(action) {
  await page.locator("main").evaluateAll((all) => all.forEach((main) => { main.dataset.left = ""; }));
  await action();
  await page.locator("main[aria-busy=false]:not([data-left], :has([aria-busy=true]))").waitFor();
}

export function open(path, query = {}, address = options.controller) {
  const url = `http://${address}/#/${path}?${new URLSearchParams(query)}`;
  return leave(() => (page.url() === url ? page.reload() : page.goto(url)));
}

export async function submit(values, action) {
  for (const [name, value] of Object.entries(values)) {
    const input = page.locator(`[name=${name}]`).last();
    if (typeof value === "boolean") await input.setChecked(value);
    else await (value.label ? input.selectOption(value) : input.fill(value));
  }
  await click(action);
}

/** Saves the page at both widths, and checks that nothing scrolls sideways on a phone. */
export async function shot(name) {
  const desktop = page.viewportSize();
  assert.equal(await page.locator("main img").count(), 0);
  await page.screenshot({ path: `${options.screenshots}/${name}.png`, fullPage: name === "group", caret: "initial" });
  await page.setViewportSize(PHONE);
  try {
    const html = await page.locator("html").elementHandle();
    await page.waitForFunction((root) => [root, ...root.querySelectorAll("dialog, .overflow:has(.stacked)")]
      .every((box) => box.scrollWidth <= box.clientWidth), html, { polling: 100 });
  } finally {
    await page.screenshot({ path: `${options.screenshots}/${name}-phone.png`, fullPage: ["lag", "decoded"].includes(name), caret: "initial" });
    await page.setViewportSize(desktop);
  }
}

/** DOHLE_STEPS selects steps by name. */
export async function walk(...steps) {
  for (const step of steps.filter(({ name }) => process.env.DOHLE_STEPS?.split(",").includes(name) ?? true)) {
    await step().catch(async (error) => {
      console.error(error.stack, (await page.locator("main").innerText()).slice(-900));
      problems.push(`${step.name} failed`);
    });
  }
  await browser.close();
  for (const problem of problems) console.error(problem);
  process.exitCode = Number(problems.length > 0);
}
