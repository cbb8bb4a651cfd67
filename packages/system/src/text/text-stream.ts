/**
 * Converts a stream of text to UTF-8, for inputs that are too large to read at once, such as data to import. It detects
 * the encoding from the first bytes. It also reads the first lines ahead, so that the caller can detect the data's
 * format before it parses the stream.
 */
import { TextDecoder } from "node:util";
import { AppError } from "@patina/base";
import { encodingOf, START_BYTES } from "./encoding.ts";

type Chunks = AsyncIterable<Uint8Array>;

export interface TextStream {
  /** The first lines of the text. The last of them may be incomplete. */
  readonly start: Buffer;
  /** Whether `start` is the entire text. */
  readonly isWhole: boolean;
  /** The whole text, including its start. */
  readonly chunks: Chunks;
}

/** Reading ahead stops at this many lines or `START_BYTES_MAX` bytes, whichever comes first. */
const START_LINES = 64;
const START_BYTES_MAX = 1 << 20;

/**
 * Opens the stream. `encoding` is used only if none can be detected. UTF-8 input is passed on without validation, so
 * that an invalid byte affects only its own row. Throws `bad-request`.
 */
export async function openText(input: Chunks, encoding = "utf-8"): Promise<TextStream> {
  // Read ahead twice: first `START_BYTES` of raw input to detect the encoding, and then the first lines of the UTF-8.
  const { start, chunks } = await peek(input, ({ length }) => length >= START_BYTES);
  const decoder = decoderOf(encodingOf(start, "bad-request") ?? encoding);
  const utf8 = decoder.encoding === "utf-8" ? withoutByteOrderMarks(chunks) : decoded(chunks, decoder);
  const hasEnough = (bytes: Buffer): boolean => {
    if (bytes.length >= START_BYTES_MAX) return true;
    const text = bytes.toString("latin1").trimStart();
    return text.split(/[\r\n]+/, START_LINES).length === START_LINES;
  };
  return peek(utf8, hasEnough);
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

async function* withoutByteOrderMarks(chunks: Chunks): Chunks {
  let isFirst = true;
  for await (let chunk of chunks) {
    while (isFirst && chunk[0] === 0xef && chunk[1] === 0xbb && chunk[2] === 0xbf) chunk = chunk.subarray(3);
    isFirst = false;
    yield chunk;
  }
}

/** Converts the chunks from the decoder's encoding to UTF-8. */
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
  // A call without a chunk flushes the decoder, and fails if the input ended in the middle of a character.
  yield decode();
}

/** Reads ahead until `isEnough` is true or the input ends. The returned `chunks` still begin at the start. */
async function peek(input: Chunks, isEnough: (start: Buffer) => boolean): Promise<TextStream> {
  const rest = input[Symbol.asyncIterator]();
  let start = Buffer.alloc(0);
  while (!isEnough(start)) {
    const next = await rest.next();
    if (next.done === true) break;
    start = Buffer.concat([start, next.value]);
  }
  async function* allChunks(): Chunks {
    yield start;
    yield* { [Symbol.asyncIterator]: () => rest };
  }
  return { start, isWhole: !isEnough(start), chunks: allChunks() };
}
