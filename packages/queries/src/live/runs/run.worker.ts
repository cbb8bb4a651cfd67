/**
 * The entry point of a child process that executes live queries (SQL subscriptions) in full, one at a time, for
 * `RunProcess`. It sends each result back in chunks, with the processor time that the query used. It is a process
 * instead of a thread so that a runaway query can be killed.
 */
import { must } from "@patina/base";
import { becomeExpendable } from "@patina/system";
import { type RunRequest, WholeRuns } from "../../engine/whole-runs.ts";
import { openMapped } from "../../readers/mapped-database.ts";
import { failureOf } from "../protocol.ts";
import type { FromRun, ToRun } from "./run-process.ts";

let runs: WholeRuns | undefined;

/** Waits until the message is sent, so that the channel's buffer does not hold a second copy of the whole result. */
async function send(message: FromRun): Promise<void> {
  await new Promise((resolve) => process.send?.(message, resolve));
}

/** Besides its rows, a result has `matches`: the combinations of joined rows, which incremental updates start from. */
async function run(request: RunRequest, rowsPerChunk: number): Promise<void> {
  const before = process.cpuUsage();
  const { rows, matches, ...rest } = must(runs, "an open database").run(request);
  const { user, system } = process.cpuUsage(before);
  for (let at = 0; at < Math.max(rows.length, matches.length); at += rowsPerChunk) {
    await send({
      kind: "chunk",
      rows: rows.slice(at, at + rowsPerChunk),
      matches: matches.slice(at, at + rowsPerChunk),
    });
  }
  await send({ kind: "done", ...rest, cpuMs: (user + system) / 1000 });
}

// Makes this process exit with the agent, and be the first that the kernel kills when memory runs out.
becomeExpendable();
process.on("message", (message: ToRun) => {
  if (message.kind === "open") {
    // This is always the first message.
    runs = new WholeRuns(openMapped(message.path));
    void send({ kind: "ready" });
    return;
  }
  const { order: request, rowsPerChunk } = message;
  run(request, rowsPerChunk).catch(async (thrown: unknown) => send({ kind: "failed", failure: failureOf(thrown) }));
});
