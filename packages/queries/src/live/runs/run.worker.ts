/** Runs one whole live query at a time. This is a process, because nothing can interrupt SQLite in a thread. */
import { must } from "@patina/base";
import { becomeExpendable } from "@patina/system";
import { type RunOrder, WholeRuns } from "../../engine/whole-runs.js";
import { openMapped } from "../../readers/mapped-database.js";
import { failureOf } from "../protocol.js";
import type { FromRun, ToRun } from "./run-process.js";

let runs: WholeRuns | undefined;

/** Waits for each message, so that the result is not held a second time in the channel's buffer. */
async function send(message: FromRun): Promise<void> {
  await new Promise((resolve) => process.send?.(message, resolve));
}

async function run(order: RunOrder, rowsPerChunk: number): Promise<void> {
  const before = process.cpuUsage();
  const { rows, matches, ...rest } = must(runs, "an open database").run(order);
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

becomeExpendable();
process.on("message", (message: ToRun) => {
  if (message.kind === "run") {
    run(message.order, message.rowsPerChunk).catch(async (thrown: unknown) =>
      send({ kind: "failed", failure: failureOf(thrown) }),
    );
    return;
  }
  runs = new WholeRuns(openMapped(message.path));
  void send({ kind: "ready" });
});
