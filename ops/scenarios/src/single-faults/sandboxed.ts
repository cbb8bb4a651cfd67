/** Plays the table in the sandbox that the real network needs. Its progress goes to standard error, and its results to a file. */
import { writeFileSync } from "node:fs";
import { monotonicMs } from "@patina/system";
import { playInSandbox } from "@patina/testkit";
import type { Run } from "./judge.ts";
import { playTable, type TableOrder } from "./play.ts";

const order = JSON.parse(process.argv[2] ?? "") as TableOrder;

function say(line: string): void {
  process.stderr.write(`${(monotonicMs() / 1000).toFixed(0).padStart(6)} s  ${line}\n`);
}

function save(run: Run): void {
  for (const file of order.files) writeFileSync(file, `${JSON.stringify(run, undefined, 2)}\n`);
}

const title = `single faults on ${order.fleet}: ${order.chosen.join(", ")}`;
await playInSandbox(title, async (under) => playTable(order, under, say, save), process.stderr);
