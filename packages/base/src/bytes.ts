/**
 * Reads the bytes that agents exchange for replication, as `ByteWriter` has encoded them. Unless the method names a
 * fixed width, integers are LEB128 varints: seven bits per byte, the lowest first, with the top bit set if more bytes
 * follow.
 *
 * The reader checks every length that it reads, and throws `MalformedError` if the length does not fit. Decoders of
 * external input catch that error, and reject the input without changing any state.
 */
import { VARINT_BYTES_MAX } from "./byte-writer.ts";
import { utf8Read } from "./utf8.ts";

const HEX = "0123456789abcdef";

/** The bytes do not match the expected format. This is normal on a network, so callers count it and continue. */
export class MalformedError extends Error {
  constructor(what: string) {
    super(`malformed: ${what}`);
    this.name = "MalformedError";
  }
}

export class ByteReader {
  readonly #bytes: Uint8Array;
  /** Created on first use, because most readers decode row keys, which contain only text. */
  #view: DataView | undefined;
  #offset = 0;

  constructor(bytes: Uint8Array) {
    // View a Node `Buffer` as a plain `Uint8Array`. Callers use `slice` to copy bytes, and `Buffer.slice` does not
    // copy.
    const isPlain = bytes.constructor === Uint8Array;
    this.#bytes = isPlain ? bytes : new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  }

  get isAtEnd(): boolean {
    return this.#offset === this.#bytes.length;
  }

  get remaining(): number {
    return this.#bytes.length - this.#offset;
  }

  u8(): number {
    return this.#bytes[this.#advance(1)] as number;
  }

  u32(): number {
    return this.#dataView.getUint32(this.#advance(4));
  }

  u64(): bigint {
    return this.#dataView.getBigUint64(this.#advance(8));
  }

  i64(): bigint {
    return this.#dataView.getBigInt64(this.#advance(8));
  }

  f64(): number {
    return this.#dataView.getFloat64(this.#advance(8));
  }

  varint(): number {
    let value = 0;
    let scale = 1;
    for (let i = 0; i < VARINT_BYTES_MAX; i++) {
      const byte = this.u8();
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        if (!Number.isSafeInteger(value)) throw new MalformedError("an integer beyond 2^53");
        return value;
      }
      scale *= 0x80;
    }
    throw new MalformedError("an integer of more than 8 bytes");
  }

  raw(length: number): Uint8Array {
    const start = this.#advance(length);
    return this.#bytes.subarray(start, start + length);
  }

  /** Reads a length followed by the bytes. `lengthMax` limits how much memory a peer can make this process use. */
  bytes(lengthMax: number): Uint8Array {
    const length = this.varint();
    if (length > lengthMax) throw new MalformedError(`${length} bytes where at most ${lengthMax} are allowed`);
    return this.raw(length);
  }

  text(lengthMax: number): string {
    return utf8Read(this.bytes(lengthMax));
  }

  /** Reads `digits` hex digits. */
  hex(digits: number): string {
    const bytes = this.raw(digits / 2);
    // Build the string in one call. A concatenated string would have to be copied before it could be a map key.
    const codes: number[] = [];
    for (const byte of bytes) codes.push(HEX.charCodeAt(byte >> 4), HEX.charCodeAt(byte & 15));
    return String.fromCharCode(...codes);
  }

  /**
   * Reads the number of items in a list. Each item takes at least one byte, so a count above the remaining bytes is
   * rejected. This keeps a forged count from causing a large allocation.
   */
  count(countMax: number): number {
    const count = this.varint();
    if (count > countMax || count > this.remaining) throw new MalformedError(`a count of ${count}`);
    return count;
  }

  get #dataView(): DataView {
    const { buffer, byteOffset, byteLength } = this.#bytes;
    return (this.#view ??= new DataView(buffer, byteOffset, byteLength));
  }

  /** Consumes `count` bytes, and returns the offset at which they start. */
  #advance(count: number): number {
    const start = this.#offset;
    if (count > this.#bytes.length - start) throw new MalformedError("truncated");
    this.#offset = start + count;
    return start;
  }
}
