/** The entry point of the low-priority child process in which `RowSaver` saves the rows of one old database. */
import { serveOneRequest } from "@patina/system";
import { type SaveRequest, saveRevertedRows } from "./reverted-rows.ts";
import type { LogLine } from "./row-saver.ts";

serveOneRequest((request: SaveRequest): LogLine[] => {
  const lines: LogLine[] = [];
  saveRevertedRows(request, (...line) => void lines.push(line));
  return lines;
});
