// Shows a server's log when a test fails without throwing through withDohle: it timed out, or its server is shared.
//
// Neither Jest nor Vitest lets a library hook into a test that has begun, so this reads their global state. If that is
// missing, as under other runners, the log of a withDohle that never finished is printed when the process exits.
"use strict";
const { writeSync } = require("node:fs");

/** @typedef {any} Test A test of Jest or Vitest. */
/**
 * @typedef {object} Watch
 * @property {{log(): string, close(): Promise<void>}} server
 * @property {Test} owner The test whose withDohle is still running, if that is known.
 * @property {Set<Test>} shown The tests that have its log.
 * @property {{during: Test}} [closed]
 */

const globals = /** @type {any} */ (globalThis);
const jestKey = Object.getOwnPropertySymbols(globalThis).find((key) => key.description === "JEST_STATE_SYMBOL");
const jestState = () => jestKey && globals[jestKey];
const vitestTask = () => globals.__vitest_worker__?.current;
const currentTest = () => jestState()?.currentlyRunningTest ?? (vitestTask()?.type === "test" ? vitestTask() : undefined);

/** @type {Set<Watch>} */
const watches = new Set();
/** @type {Set<Watch>} Those whose withDohle is running. */
const unfinished = new Set();
const hooked = new WeakSet();

/**
 * Runners differ in whether they print the message or the stack, and print both if the stack does not contain the message.
 * @param {unknown} error Perhaps of another realm, as in Jest. @param {string} text
 */
function appendToError(error, text) {
  const { message, stack } = Object(error);
  const longer = `${message}\n\n${text}`;
  if (typeof message === "string") Reflect.set(Object(error), "message", longer);
  if (typeof stack !== "string") return;
  Reflect.set(Object(error), "stack", message && stack.includes(message) ? stack.replace(message, () => longer) : `${stack}\n\n${text}`);
}

/** The logs that the test does not have yet, of the servers that ran during it. @param {Test} test */
function newLogs(test) {
  const due = [...watches].filter(({ shown, closed }) => !shown.has(test) && (!closed || closed.during === test));
  for (const { shown } of due) shown.add(test);
  return due.map(({ server }) => `Dohle log:\n${server.log()}`).join("\n");
}

/** A runner abandons a test that has timed out, and its server would keep its port. @param {Test} test */
async function closeAbandoned(test) {
  for (const watch of unfinished) if (watch.owner === test) await watch.server.close().catch(() => {});
}

/** @param {Test} test */
function showInJest(test) {
  const text = newLogs(test);
  if (text) Array.prototype.push.call(test.errors, Object.assign(new Error(text), { stack: text }));
}

/** Unlike afterEach, this also sees concurrent tests. @param {Test} test */
function hookJest(test) {
  const errors = test.errors;
  Object.defineProperty(errors, "push", {
    /** @param {unknown[]} added */
    value(...added) {
      Array.prototype.push.apply(errors, added);
      showInJest(test);
      return errors.length;
    },
  });
}

/** @param {Test} test */
function hookVitest(test) {
  test.context.onTestFailed(() => {
    const text = newLogs(test);
    if (text) appendToError(test.result.errors?.[0], text);
    return closeAbandoned(test);
  });
}

/** @param {any} node A test, or a suite of them. @returns {Test[]} */
function testsOf(node) {
  return (node.children ?? node.tasks)?.flatMap(testsOf) ?? [node];
}

/** @param {unknown} suite @param {(test: Test) => void} hook */
function hookAll(suite, hook) {
  for (const test of testsOf(suite)) {
    if (!hooked.has(test)) hook(test);
    hooked.add(test);
  }
}

async function hookTests() {
  if (jestState()) hookAll(jestState().rootDescribeBlock, hookJest);
  const file = vitestTask()?.file;
  if (file?.tasks.length > 0) {
    hookAll(file, hookVitest);
  } else if (file) { // The file is still being loaded, and has no tests yet.
    const name = "vitest"; // A variable, so that bundlers and type checkers do not look for it.
    await import(name).then(({ beforeEach }) => beforeEach(() => hookAll(file, hookVitest))).catch(() => {});
  }
}

/** Call when a server has started. @param {Watch["server"]} server @returns {Promise<Watch>} */
async function watch(server) {
  for (const old of watches) if (old.closed && old.closed.during !== currentTest()) watches.delete(old);
  /** @type {Watch} */
  const watched = { server, owner: undefined, shown: new Set() };
  watches.add(watched);
  await hookTests();
  return watched;
}

/** @param {Watch} watched */
function noteClosed(watched) {
  watched.closed = { during: currentTest() };
  if (!watched.closed.during) watches.delete(watched);
}

function printUnfinished() {
  for (const { server, closed, shown } of unfinished) {
    if (!closed && shown.size === 0) writeSync(2, `A test did not finish. Dohle log:\n${server.log()}\n`);
  }
}

/** The test that calls this, unless that cannot be told from the concurrent ones. */
function callingTest() {
  const test = currentTest();
  const beside = jestState() ? testsOf(jestState().rootDescribeBlock) : [test]; // Jest 29 runs them beside the others.
  return beside.some((other) => other?.concurrent) ? undefined : test;
}

/**
 * Runs the body of withDohle. Its caller shows the log if it throws.
 * @template T @param {Watch} watched @param {Test} owner @param {() => T | Promise<T>} body
 */
async function runBody(watched, owner, body) {
  watched.owner = owner;
  if (unfinished.add(watched).size === 1) process.on("exit", printUnfinished);
  try {
    return await body();
  } catch (error) {
    watches.delete(watched);
    throw error;
  } finally {
    unfinished.delete(watched);
    if (unfinished.size === 0) process.off("exit", printUnfinished);
  }
}

if (jestState() && !jestState().hasStarted) {
  globals.afterEach?.(async () => {
    const test = currentTest();
    if (!test?.errors.length) return;
    showInJest(test);
    await closeAbandoned(test);
  });
}

module.exports = { appendToError, callingTest, noteClosed, runBody, watch };
