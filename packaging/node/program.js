// Finds the bundled program.
"use strict";
const { existsSync, readFileSync } = require("node:fs");
const { join } = require("node:path");

class DohleError extends Error {
  name = "DohleError";
}

const cpu = { x64: "x86_64", arm64: "aarch64" }[String(process.arch)] ?? process.arch;
const native = join(__dirname, "native", cpu);

/** @param {string} reason */
function unsupported(reason) {
  return new DohleError(`this package of Dohle ${reason}. On other systems, run Dohle's container image: see docs/testing.md.`);
}

function bundledProgram() {
  if (process.platform !== "linux" || !existsSync(native)) throw unsupported(`has no program for ${process.platform} on ${cpu}`);
  return join(native, "bin", "dohle");
}

/** Throws if the C library is the reason why the bundled program failed. Too slow to call before every start. */
function checkGlibc() {
  const needed = readFileSync(join(native, "platform"), "ascii").trim().split(" ")[1];
  const report = /** @type {{header: {glibcVersionRuntime?: string}}} */ (process.report.getReport());
  const found = report.header.glibcVersionRuntime ?? "0";
  if (found.localeCompare(needed, "en", { numeric: true }) < 0) throw unsupported(`needs Linux with glibc ${needed} or newer`);
}

module.exports = { DohleError, bundledProgram, checkGlibc };
