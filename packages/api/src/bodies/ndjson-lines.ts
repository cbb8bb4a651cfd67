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
 * Yields the complete lines of each chunk. Text after the last line end counts as a line. For example, the chunks `a⏎b`
 * and `c⏎d` give the lines `a`, `bc` and `d`.
 *
 * A line that is too long is dropped and passed to `onTooLong` as a `row-too-large` error, after the lines before it
 * were yielded. The default `onTooLong` throws the error. If the callback returns, reading goes on with the next line.
 */
export async function* linesOf(
  chunks: AsyncIterable<Uint8Array>,
  lineBytesMax: number,
  onTooLong: (error: AppError) => void = fail,
): AsyncGenerator<readonly Line[], void, void> {
  let unfinishedLine: Uint8Array = new Uint8Array(0);
  let lineCount = 0;
  // True while the remainder of an overlong line, which was already reported, is being skipped.
  let isDropping = false;
  for await (const chunk of chunks) {
    // First, take the lines that end in this chunk.
    let lines: Line[] = [];
    let start = 0;
    for (let end = chunk.indexOf(LINE_FEED); end !== -1; end = chunk.indexOf(LINE_FEED, start)) {
      const piece = chunk.subarray(start, end);
      const bytes = unfinishedLine.length === 0 ? piece : Buffer.concat([unfinishedLine, piece]);
      unfinishedLine = new Uint8Array(0);
      start = end + 1;
      if (isDropping) isDropping = false;
      else if (bytes.length <= lineBytesMax) lines.push({ number: ++lineCount, bytes });
      else {
        if (lines.length > 0) yield lines;
        lines = [];
        onTooLong(lineTooLong(++lineCount, lineBytesMax));
      }
    }
    if (lines.length > 0) yield lines;

    // Then keep the chunk's tail, unless its line is already too long.
    if (isDropping) continue;
    // `concat` copies the bytes, so that the large chunk can be freed.
    unfinishedLine = Buffer.concat([unfinishedLine, chunk.subarray(start)]);
    if (unfinishedLine.length <= lineBytesMax) continue;
    unfinishedLine = new Uint8Array(0);
    isDropping = true;
    onTooLong(lineTooLong(++lineCount, lineBytesMax));
  }
  if (unfinishedLine.length > 0) yield [{ number: lineCount + 1, bytes: unfinishedLine }];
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
