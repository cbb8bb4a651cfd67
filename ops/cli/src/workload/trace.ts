/**
 * Reads a recorded workload (a trace) for `patina dev --trace`. The trace is a CSV file with one row per instance, and
 * the columns listed in `COLUMNS`. Each row becomes up to three events, for the instance's creation, start and
 * deletion. Times are in seconds, and an empty time means that the event happened outside the recorded period.
 */
import { createReadStream } from "node:fs";
import { AppError, isDecimal, messageOf, must, quoted } from "@patina/base";
import {
  assertReadable,
  atOffset,
  csvNumber,
  csvTable,
  namedTwice,
  plainName,
  Totals,
  withFile,
} from "@patina/importer";
import { openText } from "@patina/system";
import { type Instance, regionOfInstance } from "./instance.js";

export interface TraceEvent {
  /** Seconds since the start of the trace; 0 for instances that existed before. */
  readonly atSeconds: number;
  readonly region: string;
  readonly instance: Instance;
  readonly state: "created" | "started" | "gone";
}

const COLUMNS = [
  "instance_sn",
  "role",
  "app_name",
  "cpu_request",
  "gpu_request",
  "memory_request",
  "creation_time",
  "scheduled_time",
  "deletion_time",
] as const;

type Row = Record<(typeof COLUMNS)[number], string>;

/** Returns the events in time order. Throws `bad-request`, with the line number, if a line is invalid. */
export async function readTrace(path: string, regions: readonly string[]): Promise<TraceEvent[]> {
  const rows = await readRows(path).catch((cause: unknown) => {
    if (cause instanceof AppError) throw withFile(path, cause);
    throw new AppError("bad-request", `cannot read the trace ${path}: ${messageOf(cause)}`, {
      cause,
      hint: "Name a CSV file.",
    });
  });
  const sizes = new Map<string, number>();
  for (const { app_name: app } of rows) sizes.set(app, (sizes.get(app) ?? 0) + 1);
  const events = rows.flatMap((row) => eventsOf(row, must(sizes.get(row.app_name), "a size"), regions));
  return events.sort((a, b) => a.atSeconds - b.atSeconds);
}

/** `size` is the number of instances of the row's app. */
function eventsOf(row: Row, size: number, regions: readonly string[]): TraceEvent[] {
  // The `machines` table counts whole processors, so fractional requests are rounded up.
  const gpus = Math.ceil(Number(row.gpu_request));
  const instance: Instance = {
    id: row.instance_sn,
    app: row.app_name,
    role: gpus > 0 ? "gpu" : "cpu",
    cpus: Math.ceil(Number(row.cpu_request)),
    memoryMb: Math.round(Number(row.memory_request) * 1024),
    gpus,
  };
  const region = regionOfInstance(instance, size, regions);
  // An empty creation time becomes 0, the start of the trace.
  const createdAt = Number(row.creation_time);
  const startedAt = row.scheduled_time === "" ? createdAt : Number(row.scheduled_time);
  const events: TraceEvent[] = [];
  if (startedAt > createdAt) events.push({ atSeconds: createdAt, region, instance, state: "created" });
  events.push({ atSeconds: startedAt, region, instance, state: "started" });
  if (row.deletion_time !== "") events.push({ atSeconds: Number(row.deletion_time), region, instance, state: "gone" });
  return events;
}

async function readRows(path: string): Promise<Row[]> {
  const expected = COLUMNS.map(plainName);
  const table = csvTable(await openText(createReadStream(path)), (name) => expected.includes(plainName(name)));
  const names = table.header.fields.map(({ text }) => plainName(text));
  // For each entry of `COLUMNS`, find its position in the file. `plainName` makes this ignore case and separators.
  const positions = expected.map((name) => names.indexOf(name));
  const missingColumns = COLUMNS.filter((_, i) => positions[i] === -1);
  if (missingColumns.length > 0) {
    throw new AppError("bad-request", `the file is not a trace: it has no column ${missingColumns.join(", ")}`, {
      hint: `The header names the columns; these are needed: ${COLUMNS.join(", ")}.`,
    });
  }
  const repeatedColumn = COLUMNS.find((name, i) => names.lastIndexOf(plainName(name)) !== positions[i]);
  if (repeatedColumn !== undefined) throw atOffset(table.header, 0, namedTwice(repeatedColumn));
  const rows: Row[] = [];
  const totals = new Totals();
  for await (const records of table.rows) {
    for (const record of records) {
      assertReadable(record, table.header);
      const cells = COLUMNS.map((name, i) => {
        const { text, offset } = must(record.fields[positions[i] ?? -1], "a field for each name");
        try {
          return [name, cellOf(name, text.trim(), table.delimiter)];
        } catch (thrown) {
          throw atOffset(record, offset, thrown);
        }
      });
      // This throws if the line is a spreadsheet's row of totals, rather than an instance.
      totals.add(
        record,
        cells.map(([, cell]) => cell),
      );
      rows.push(Object.fromEntries(cells) as Row);
    }
  }
  return rows;
}

/** Larger times would never be due, and larger sizes would not fit their columns. */
const NUMBER_MAX = 1e12;

/** Validates one CSV field, and returns its text. Numbers are normalised so that `Number` can parse them. */
function cellOf(name: keyof Row, text: string, delimiter: string): string {
  const refuse = (why: string, hint: string): AppError =>
    new AppError("bad-request", `${name} is ${quoted(text)}, ${why}`, { hint });
  if (text.includes("\uFFFD")) throw refuse("which is not UTF-8", "Save the file as UTF-8.");
  if (name === "instance_sn" && text === "") throw refuse("not a name", "Give every instance a name.");
  if (!/_(time|request)$/.test(name) || text === "") return text;
  let unit = "a number";
  if (name.endsWith("_time")) unit = "seconds since the start of the trace";
  else if (name === "memory_request") unit = "a number of GiB";
  const number = numberIn(text, delimiter);
  if (isDecimal(number) && Number(number) >= 0 && Number(number) <= NUMBER_MAX) return number;
  throw refuse(`not ${unit}`, "Write a plain number such as 1234.5, in a file with commas between its fields.");
}

/**
 * Normalises a number. Returns "" if its decimal separator is ambiguous, because `patina dev` has no flag to choose
 * one.
 */
function numberIn(text: string, delimiter: string): string {
  try {
    return csvNumber({ name: "", kind: "real" }, text, { delimiter });
  } catch {
    return "";
  }
}
