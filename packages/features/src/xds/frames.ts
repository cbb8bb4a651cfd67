/** gRPC's messages on a stream of HTTP/2: a flag for compression, four bytes of length, and the message. */
import { AppError } from "@patina/base";

const HEAD_BYTES = 5;
/** Envoy describes itself with 60 kB. A longer request ends the stream. */
const MESSAGE_BYTES_MAX = 512 << 10;

export function framed(message: Uint8Array): Buffer {
  const head = Buffer.alloc(HEAD_BYTES);
  head.writeUInt32BE(message.length, 1);
  return Buffer.concat([head, message]);
}

export class FrameReader {
  #chunks: Buffer[] = [];
  #bytes = 0;
  #needed = HEAD_BYTES;

  /** Returns the messages that are now whole. Throws `bad-request` and `body-too-large`. */
  take(chunk: Buffer): Buffer[] {
    this.#chunks.push(chunk);
    this.#bytes += chunk.length;
    if (this.#bytes < this.#needed) return [];
    const messages: Buffer[] = [];
    let rest = Buffer.concat(this.#chunks);
    while (rest.length >= (this.#needed = frameBytes(rest))) {
      messages.push(rest.subarray(HEAD_BYTES, this.#needed));
      rest = rest.subarray(this.#needed);
    }
    // Even an empty part would keep the memory of the whole.
    this.#chunks = rest.length === 0 ? [] : [rest];
    this.#bytes = rest.length;
    return messages;
  }
}

/** Of the first frame, as far as its beginning tells. */
function frameBytes(bytes: Buffer): number {
  if (bytes.length < HEAD_BYTES) return HEAD_BYTES;
  if (bytes[0] !== 0) throw new AppError("bad-request", "the request is compressed", { hint: "Turn compression off." });
  const length = bytes.readUInt32BE(1);
  if (length <= MESSAGE_BYTES_MAX) return HEAD_BYTES + length;
  throw new AppError("body-too-large", `a request may have ${MESSAGE_BYTES_MAX} bytes`, {
    hint: "Follow fewer apps, or shorten the node's metadata.",
  });
}
