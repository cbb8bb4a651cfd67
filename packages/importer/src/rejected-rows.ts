/**
 * Describes a row that an import has rejected, with its position in the user's file. A row is rejected either by the
 * file's reader, which knows that position, or by the agent, which knows only the line number within one request.
 */
import type { RejectedLine } from "@patina/api";
import type { AppError } from "@patina/base";
import type { SourceLine, SourcePlace } from "./source.js";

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
  // Only the objects of a JSON document have a `place`.
  if (place !== undefined) return place;
  if (typeof field !== "string") return { line };
  const text = Buffer.from(source).toString();
  const fieldAt = text.indexOf(`${JSON.stringify(field)}:`);
  return fieldAt === -1 ? { line } : { line, column: fieldAt + 1 };
}
