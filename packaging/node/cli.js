#!/usr/bin/env node
// The `dohle` command. It forwards signals and the exit status, because after process.execve it could not explain that glibc is too old.
"use strict";
const { spawn } = require("node:child_process");
const { once } = require("node:events");
const { constants } = require("node:os");
const { bundledProgram, checkGlibc } = require("./program.js");

async function main() {
  const child = spawn(bundledProgram(), process.argv.slice(2), { stdio: "inherit" });
  process.on("SIGTERM", () => child.kill("SIGTERM"));
  process.on("SIGHUP", () => child.kill("SIGHUP"));
  // A terminal sends Ctrl-C to both processes, and a second signal would make the server skip its clean shutdown.
  process.on("SIGINT", () => process.stdin.isTTY || child.kill("SIGINT"));
  const [code, signal] = await once(child, "exit").catch((error) => {
    checkGlibc();
    throw error;
  });
  if (code === 1) checkGlibc();
  process.exit(code ?? 128 + constants.signals[/** @type {NodeJS.Signals} */ (signal)]);
}

main().catch((error) => {
  console.error(`dohle: ${error.message}`);
  process.exit(1);
});
