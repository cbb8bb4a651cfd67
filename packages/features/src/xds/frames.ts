/**
 * Implements gRPC's message framing for the xDS listener. On an HTTP/2 stream, each message is preceded by a one-byte
 * compression flag and a four-byte length. `FrameReader` reassembles messages from the chunks in which they arrive.
 */
import { AppError } from "@patina/base";

const HEAD_BYTES = 5;
/** A longer request closes the stream. Envoy's description of itself alone takes 60 kB. */
const MESSAGE_BYTES_MAX = 512 << 10;

export function framed(message: Uint8Array): Buffer {
  const head = Buffer.alloc(HEAD_BYTES);
  head.writeUInt32BE(message.length, 1);
  return Buffer.concat([head, message]);
}

export class FrameReader {
  #chunks: Buffer[] = [];
  #bytes = 0;
  /**
   * How many bytes must be buffered before parsing can continue: a header, or the whole frame once its length is known.
   */
  #needed = HEAD_BYTES;

  /** Adds a chunk, and returns the messages that it completes. Throws `bad-request` and `body-too-large`. */
  take(chunk: Buffer): Buffer[] {
    this.#chunks.push(chunk);
    this.#bytes += chunk.length;
    if (this.#bytes < this.#needed) return [];
    const messages: Buffer[] = [];
    let rest = Buffer.concat(this.#chunks);
    this.#needed = frameBytes(rest);
    while (rest.length >= this.#needed) {
      messages.push(rest.subarray(HEAD_BYTES, this.#needed));
      rest = rest.subarray(this.#needed);
      this.#needed = frameBytes(rest);
    }
    // Do not keep an empty subarray, which would keep the whole buffer in memory.
    this.#chunks = rest.length === 0 ? [] : [rest];
    this.#bytes = rest.length;
    return messages;
  }
}

/** Returns the size of the first frame, or the size of a header if that has not fully arrived yet. */
function frameBytes(bytes: Buffer): number {
  if (bytes.length < HEAD_BYTES) return HEAD_BYTES;
  if (bytes[0] !== 0) throw new AppError("bad-request", "the request is compressed", { hint: "Turn compression off." });
  const length = bytes.readUInt32BE(1);
  if (length <= MESSAGE_BYTES_MAX) return HEAD_BYTES + length;
  throw new AppError("body-too-large", `a request may have at most ${MESSAGE_BYTES_MAX} bytes`, {
    hint: "Subscribe to fewer apps, or shorten the node's metadata.",
  });
}
