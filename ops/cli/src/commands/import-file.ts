/**
 * Implements `patina import TABLE FILE`, which streams a CSV, NDJSON or JSON file of any size into a table. Parsing and
 * loading are in @patina/importer. This file connects them to the progress display, the `--rejects` file and Ctrl-C.
 *
 * Rows are committed in batches, and are kept however the import ends. If it fails or is stopped after line 5000, the
 * summary tells the operator to continue with `--skip 5000`.
 */
import type { PatinaClient } from "@patina/api/client";
import { AppError, EXIT } from "@patina/base";
import { API } from "@patina/contract";
import { parseSchema, type TableSchema } from "@patina/database";
import { type LoadState, loadTable, type ReadFlags, RejectsFile, sourceLines } from "@patina/importer";
import { agentsOf, findRegionAgent, findRouter, type Fleet } from "@patina/operator";
import { systemNow } from "@patina/system";
import { onCtrlC } from "../operations/interruption.js";
import { counted, note, seconds } from "../output.js";
import { openInput, formatOf, unreadableFile } from "./import-input.js";
import { importProgress } from "./import-progress.js";
import { Rejections } from "./import-rejections.js";
import { type CommonOptions, loadFleet } from "./options.js";

export interface FileImportFlags extends CommonOptions, ReadFlags {
  readonly region?: string;
  readonly global?: boolean;
  readonly skip: number;
  readonly rejects?: string;
}

type End = "done" | "stopped" | "failed";

export async function importFile(table: string, file: string, options: FileImportFlags): Promise<void> {
  const format = formatOf(file, options.format);
  const connect = agentFinder(await loadFleet(options), options);
  const schema = await fetchTableSchema(await connect(), table);
  const { input, bytes, bytesRead } = openInput(file);

  // `rejects` saves invalid rows to a file, and `rejections` tells the user what is wrong with them.
  const rejects = options.rejects === undefined ? undefined : new RejectsFile(options.rejects);
  const rejections = new Rejections(options.output);
  let isStopped = false;
  const stopListening = onCtrlC(() => {
    isStopped = true; // The current request still completes. A second Ctrl-C exits immediately.
    input.destroy();
  });
  const progress = importProgress(options.output, bytes);
  const beganMs = systemNow().monotonicMs;
  let latestState: LoadState = { line: options.skip, read: 0, changed: 0, rejected: 0 };
  const end = (how: End): void => {
    progress.end();
    rejects?.close();
    rejections.end(options.rejects ?? "");
    report(options, latestState, beganMs, how);
  };
  const onProgress = (state: LoadState): void => {
    latestState = state;
    progress.update(state, bytesRead());
  };
  const onRejected: Parameters<typeof loadTable>[0]["onRejected"] = (error, row) => {
    rejects?.add(row);
    rejections.add(error);
  };

  try {
    const lines = sourceLines(input, schema, {
      ...options,
      format,
      onHeader: (header) => rejects?.setHeader(header),
      onNote: note,
    });
    const load = { table, lines, skip: options.skip, connect, isStopped: () => isStopped, onProgress };
    // Without `onRejected`, the load stops at the first invalid row.
    latestState = await loadTable(rejects === undefined ? load : { ...load, onRejected });
  } catch (thrown) {
    end("failed");
    throw unreadableFile(thrown, file);
  } finally {
    stopListening();
    input.destroy(); // An open pipe would keep the process alive.
  }
  end(isStopped ? "stopped" : "done");
  if (isStopped) process.exitCode = EXIT.interrupted;
  else if (latestState.rejected > 0) process.exitCode = EXIT.findings;
}

/** Returns a function that finds a reachable agent in the target cluster. */
export function agentFinder(
  fleet: Fleet,
  { region, global }: Pick<FileImportFlags, "region" | "global">,
): () => Promise<PatinaClient> {
  // The argument parser has already rejected a conflict such as `--global --region iad`.
  if (global === true) return () => findRouter(fleet);
  if (region === undefined) {
    throw new AppError("bad-request", "the target is missing: --region REGION or --global", {
      hint: "Give one of the two.",
    });
  }
  // Throws if the region is unknown.
  agentsOf(fleet, region);
  return () => findRegionAgent(fleet, region);
}

async function fetchTableSchema(client: PatinaClient, name: string): Promise<TableSchema> {
  const { sql } = await client.call(API.getSchema);
  const { tables } = parseSchema(sql);
  const table = tables.find((it) => it.name === name);
  if (table !== undefined) return table;
  throw new AppError("table-unknown", `no such table: ${name}`, {
    hint: `The tables are ${tables.map((it) => it.name).join(", ")}.`,
  });
}

/** Reports how much was imported, also after an error or Ctrl-C. */
function report({ output }: FileImportFlags, state: LoadState, beganMs: number, end: End): void {
  const elapsedMs = Math.max(1, systemNow().monotonicMs - beganMs);
  const { line, read, changed, rejected } = state;
  if (output === "json") {
    const rows = { rows_read: read, rows_changed: changed, rows_rejected: rejected };
    process.stdout.write(`${JSON.stringify({ end, committed_lines: line, ...rows, time: elapsedMs / 1000 })}\n`);
  } else {
    const rate = Math.round((read * 1000) / elapsedMs);
    process.stdout.write(`${counted(read, "row")} read, ${changed} changed, in ${seconds(elapsedMs)} (${rate}/s)\n`);
  }
  if (end !== "done" && line > 0)
    note(
      `rows up to ${state.countsObjects === true ? "object" : "line"} ${line} were imported: continue with --skip ${line}`,
    );
}
