// As timeouts.js. A test that times out must not end the server of one that runs beside it.
/* global test, verbose, withDohle */
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

test.concurrent("2 logs: times out", () => withDohle(verbose, () => new Promise(() => {})), 4000);
test.concurrent("passes: keeps its server", () => withDohle(verbose, (dohle) => sleep(5000).then(() => dohle.reset())), 120000);
