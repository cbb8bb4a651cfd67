/**
 * An import parses the user's file, and sends the rows to an agent in batches. A row can be rejected on either side:
 * by the file's reader, which stores its error in `row.problem`, or by the agent, which knows only the row's line
 * within its batch. This file describes both kinds of rejection in one form, with the position in the user's file.
 */
import type { RejectedLine } from "@patina/api";
import type { AppError } from "@patina/base";
import type { SourceLine, SourcePlace } from "./source.ts";

/** Returns undefined if neither the reader nor the agent has rejected the row. */
export function describeRejection(row: SourceLine, agentError: RejectedLine | undefined): RejectedLine | undefined {
  if (row.problem !== undefined) return fromReaderError(row.problem);
  if (agentError === undefined) return undefined;
  return { ...agentError, ...positionInFile(row, agentError.field) };
}

function fromReaderError({ code, message, hint = "", details }: AppError): RejectedLine {
  const { line, column, field } = details;
  const detail = message.replace(/^line \d+: /, "");
  const columnIfKnown = column === undefined ? {} : { column: Number(column) };
  const fieldIfKnown = field === undefined ? {} : { field: String(field) };
  return { line: Number(line), code, detail, hint, ...columnIfKnown, ...fieldIfKnown };
}

/** Returns a row's position in the file. In NDJSON, it points to the field that the agent rejected. */
export function positionInFile({ number: line, place, source }: SourceLine, field: unknown): SourcePlace {
  // In a JSON document, such as an array, `number` counts objects rather than lines, and `place` has the position.
  if (place !== undefined) return place;
  if (typeof field !== "string") return { line };
  const text = Buffer.from(source).toString();
  const fieldAt = text.indexOf(`${JSON.stringify(field)}:`);
  return fieldAt === -1 ? { line } : { line, column: fieldAt + 1 };
}
