/** Reads text of any length by the rules of `text-file.ts`, and passes it on as UTF-8. */
import { TextDecoder } from "node:util";
import { AppError } from "@patina/base";
import { encodingOf, START_BYTES } from "./encoding.js";

type Chunks = AsyncIterable<Uint8Array>;

export interface TextStream {
  /** The first lines, from which a reader can tell the format. The last one may be cut. */
  readonly start: Buffer;
  /** Nothing follows the start. */
  readonly isWhole: boolean;
  /** The whole text, including its start. */
  readonly chunks: Chunks;
}

/** `start` has this many lines or bytes, unless the text ends before. */
const START_LINES = 64;
const START_BYTES_MAX = 1 << 20;

/**
 * `encoding` counts only if the file shows none. Bytes that should be UTF-8 are passed on unchecked, so that a bad one costs only its
 * row. Throws `bad-request`.
 */
export async function openText(input: Chunks, encoding = "utf-8"): Promise<TextStream> {
  const { start, chunks } = await peek(input, ({ length }) => length >= START_BYTES);
  const decoder = decoderOf(encodingOf(start, "bad-request") ?? encoding);
  const utf8 = decoder.encoding === "utf-8" ? withoutMarks(chunks) : decoded(chunks, decoder);
  return peek(
    utf8,
    (bytes) =>
      bytes.length >= START_BYTES_MAX ||
      bytes
        .toString("latin1")
        .trimStart()
        .split(/[\r\n]+/, START_LINES).length === START_LINES,
  );
}

function decoderOf(encoding: string): TextDecoder {
  try {
    return new TextDecoder(encoding, { fatal: true });
  } catch (cause) {
    throw new AppError("bad-request", `there is no encoding ${encoding}`, {
      cause,
      hint: "Name one such as windows-1252, iso-8859-2, macintosh, shift_jis or gbk.",
    });
  }
}

async function* withoutMarks(chunks: Chunks): Chunks {
  let isFirst = true;
  for await (let chunk of chunks) {
    while (isFirst && chunk[0] === 0xef && chunk[1] === 0xbb && chunk[2] === 0xbf) chunk = chunk.subarray(3);
    isFirst = false;
    yield chunk;
  }
}

async function* decoded(chunks: Chunks, decoder: TextDecoder): Chunks {
  let line = 1;
  const decode = (chunk?: Uint8Array): Buffer => {
    try {
      const text = decoder.decode(chunk, { stream: chunk !== undefined });
      line += text.split("\n").length - 1;
      return Buffer.from(text);
    } catch (cause) {
      throw new AppError("bad-request", `line ${line} or a later one is not ${decoder.encoding.toUpperCase()}`, {
        cause,
        hint: "The file is cut short, or mixes encodings. Export it again as UTF-8.",
      });
    }
  };
  for await (const chunk of chunks) yield decode(chunk);
  yield decode();
}

async function peek(input: Chunks, isEnough: (start: Buffer) => boolean): Promise<TextStream> {
  const rest = input[Symbol.asyncIterator]();
  let start = Buffer.alloc(0);
  while (!isEnough(start)) {
    const next = await rest.next();
    if (next.done === true) break;
    start = Buffer.concat([start, next.value]);
  }
  async function* all(): Chunks {
    yield start;
    yield* { [Symbol.asyncIterator]: () => rest };
  }
  return { start, isWhole: !isEnough(start), chunks: all() };
}
