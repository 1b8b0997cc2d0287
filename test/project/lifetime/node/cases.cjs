const { appendFileSync } = require("node:fs");
const { once } = require("node:events");
const net = require("node:net");
const { test } = require("node:test");
const { setTimeout: sleep } = require("node:timers/promises");
const { Dohle, withDohle } = require("dohle");

const report = (text) => appendFileSync(process.env.EVENTS, `${text}\n`);
const PORT = Number(process.env.PORT);

async function connect(address) {
  const [host, port] = address.split(":");
  const socket = net.connect(Number(port), host);
  await once(socket, "connect");
  socket.destroy();
}

const cases = {
  hang: (t) => withDohle({ nodes: 1, arguments: ["--log-level", "debug"] }, async (dohle) => {
    const interrupted = once(process, "SIGINT");
    const alive = setInterval(() => {}, 1000);
    t.signal.addEventListener("abort", () => clearInterval(alive));
    report(JSON.stringify(dohle.ready));
    await interrupted;
    await sleep(500); // Time for a server that has got the signal to end.
    await dohle.reset();
    await connect(dohle.bootstrap);
    report("teardown");
    clearInterval(alive);
  }),
  parallel: () => withDohle({}, async (slow) => {
    const rule = await slow.fault("Produce", { disconnect: true });
    await Promise.all([withDohle({}, () => {}), withDohle({}, () => {})]);
    await connect(slow.bootstrap);
    await rule.fired();
    report("done");
  }),
  async shared() {
    const address = (await Dohle.start()).bootstrap;
    globalThis.gc();
    await withDohle({ nodes: 1, ports: [PORT], nodeIds: [7] }, async (dohle) => {
      await dohle.kill(7);
      await dohle.reset();
      await connect(`localhost:${PORT}`);
    });
    await connect(address);
    report("done");
  },
};

test(process.argv[2], { timeout: Number(process.argv[3] ?? Infinity) }, cases[process.argv[2]]);
