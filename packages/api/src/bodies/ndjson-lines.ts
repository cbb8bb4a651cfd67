/**
 * Splits a byte stream, such as the NDJSON body of a bulk load, into numbered lines. Lines have a length limit, so even
 * a stream without any line break uses little memory.
 */
import { AppError } from "@patina/base";

export interface Line {
  /** Starts at 1. */
  readonly number: number;
  /** Without the line end. */
  readonly bytes: Uint8Array;
}

const LINE_FEED = 0x0a;

/**
 * Yields the complete lines of each chunk. Text after the last line end counts as a line. A line that is too long is dropped and
 * passed to `onTooLong` as a `row-too-large` error, after the lines before it were yielded. By default this ends the stream.
 */
export async function* linesOf(
  chunks: AsyncIterable<Uint8Array>,
  lineBytesMax: number,
  onTooLong: (error: AppError) => void = fail,
): AsyncGenerator<readonly Line[], void, void> {
  // `rest` is the unfinished line from earlier chunks. `isDropping` is true while the rest of an overlong line is
  // skipped.
  let rest: Uint8Array = new Uint8Array(0);
  let number = 0;
  let isDropping = false;
  for await (const chunk of chunks) {
    let lines: Line[] = [];
    let start = 0;
    for (let end = chunk.indexOf(LINE_FEED); end !== -1; end = chunk.indexOf(LINE_FEED, start)) {
      const bytes = rest.length === 0 ? chunk.subarray(start, end) : Buffer.concat([rest, chunk.subarray(start, end)]);
      rest = new Uint8Array(0);
      start = end + 1;
      if (isDropping) isDropping = false;
      else if (bytes.length <= lineBytesMax) lines.push({ number: ++number, bytes });
      else {
        if (lines.length > 0) yield lines;
        lines = [];
        onTooLong(lineTooLong(++number, lineBytesMax));
      }
    }
    if (lines.length > 0) yield lines;
    if (isDropping) continue;
    // `concat` copies the bytes, so that the large chunk can be freed.
    rest = Buffer.concat([rest, chunk.subarray(start)]);
    if (rest.length <= lineBytesMax) continue;
    rest = new Uint8Array(0);
    isDropping = true;
    onTooLong(lineTooLong(++number, lineBytesMax));
  }
  if (rest.length > 0) yield [{ number: number + 1, bytes: rest }];
}

function fail(error: AppError): never {
  throw error;
}

function lineTooLong(line: number, lineBytesMax: number): AppError {
  return new AppError("row-too-large", `it has more than ${lineBytesMax} bytes`, {
    hint: "Keep large values in object storage and a link here. Is every object on a line of its own?",
    details: { line },
  });
}
