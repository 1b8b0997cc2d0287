// The tests of a file for Jest or Vitest. The harness expects each title's count of logs, or that it passes.
/* global afterAll, beforeAll, describe, test, verbose, Dohle, withDohle */
const forever = () => new Promise(() => {});
const ports = [Number(process.env.PORT)];
const LIMIT_MS = 4000;

test("1 log: times out", () => withDohle({ ports, ...verbose }, forever), LIMIT_MS);
test("passes: the port is free again", () => withDohle({ ports }, () => {}), 120000);
test("1 log: throws", () => withDohle(verbose, () => Promise.reject(new Error("on purpose"))), 120000);
test("0 logs: fails without a server", () => Promise.reject(new Error("on purpose")));

describe("shared", () => {
  let dohle;
  beforeAll(async () => void (dohle = await Dohle.start(verbose)), 120000);
  afterAll(() => dohle.close(), 120000);
  test("1 log: times out with a shared server", forever, 50);
  test("passes: the shared server still runs", () => dohle.reset(), 120000);
});
