/**
 * A binary writer and reader, used to encode everything that agents exchange for replication: frames, datagrams and
 * changes. Integers are LEB128 varints unless the method names a fixed width.
 *
 * The reader checks every length that it reads, and throws `MalformedError` if the length does not fit. Decoders of
 * external input catch that error, and reject the input without changing any state.
 */
import { assert } from "./assert.js";
import { UTF8_UNIT_BYTES_MAX, utf8Read, utf8Write } from "./utf8.js";

/** The bytes do not match the expected format. This is normal on a network, so callers count it and continue. */
export class MalformedError extends Error {
  constructor(what: string) {
    super(`malformed: ${what}`);
    this.name = "MalformedError";
  }
}

/** Shorter arrays are copied faster byte by byte than with `set`. */
const SET_BYTES_MIN = 24;
const VARINT_BYTES_MAX = 8;

export class ByteWriter {
  #buffer: Uint8Array;
  #view: DataView;
  #length = 0;

  constructor(capacity = 256) {
    this.#buffer = new Uint8Array(capacity);
    this.#view = new DataView(this.#buffer.buffer);
  }

  get length(): number {
    return this.#length;
  }

  u8(value: number): this {
    this.#reserve(1);
    this.#buffer[this.#length++] = value;
    return this;
  }

  u32(value: number): this {
    this.#reserve(4);
    this.#view.setUint32(this.#length, value);
    this.#length += 4;
    return this;
  }

  u64(value: bigint): this {
    this.#reserve(8);
    this.#view.setBigUint64(this.#length, value);
    this.#length += 8;
    return this;
  }

  i64(value: bigint): this {
    this.#reserve(8);
    this.#view.setBigInt64(this.#length, value);
    this.#length += 8;
    return this;
  }

  f64(value: number): this {
    this.#reserve(8);
    this.#view.setFloat64(this.#length, value);
    this.#length += 8;
    return this;
  }

  /** Writes a non-negative safe integer in 1 to 8 bytes. */
  varint(value: number): this {
    assert(Number.isSafeInteger(value) && value >= 0, "a varint is a non-negative safe integer");
    this.#reserve(VARINT_BYTES_MAX);
    let rest = value;
    while (rest >= 0x80) {
      this.#buffer[this.#length++] = (rest % 0x80) | 0x80;
      rest = Math.floor(rest / 0x80);
    }
    this.#buffer[this.#length++] = rest;
    return this;
  }

  /** Writes the bytes without a length, so the reader must know it. */
  raw(bytes: Uint8Array): this {
    const { length } = bytes;
    this.#reserve(length);
    if (length > SET_BYTES_MIN) this.#buffer.set(bytes, this.#length);
    else for (let i = 0; i < length; i++) this.#buffer[this.#length + i] = bytes[i] as number;
    this.#length += length;
    return this;
  }

  /** Writes the length and the bytes. */
  bytes(bytes: Uint8Array): this {
    return this.varint(bytes.length).raw(bytes);
  }

  text(text: string): this {
    this.#reserve(VARINT_BYTES_MAX + text.length * UTF8_UNIT_BYTES_MAX);
    // The byte length comes before the text, but is known only after encoding. Leave room for the length that ASCII
    // text would have, which is nearly always right, and move the text if its length needs more room.
    const start = this.#length;
    const room = varintBytes(text.length);
    const length = utf8Write(text, this.#buffer, start + room);
    const needed = varintBytes(length);
    if (needed !== room) this.#buffer.copyWithin(start + needed, start + room, start + room + length);
    this.varint(length);
    this.#length += length;
    return this;
  }

  /** Writes pairs of hex digits as bytes, without a length. */
  hex(digits: string): this {
    assert(digits.length % 2 === 0, "hex digits come in pairs");
    this.#reserve(digits.length / 2);
    for (let i = 0; i < digits.length; i += 2) {
      this.#buffer[this.#length++] = (nibble(digits.charCodeAt(i)) << 4) | nibble(digits.charCodeAt(i + 1));
    }
    return this;
  }

  /** Returns a copy of the written bytes. */
  done(): Uint8Array {
    return this.#buffer.slice(0, this.#length);
  }

  /** Returns the written bytes without copying them. Valid only until the next write. */
  view(): Uint8Array {
    return this.#buffer.subarray(0, this.#length);
  }

  /** Empties the writer but keeps its buffer, so that hot paths need not allocate one. */
  reset(): this {
    this.#length = 0;
    return this;
  }

  #reserve(count: number): void {
    const needed = this.#length + count;
    if (needed <= this.#buffer.length) return;
    const grown = new Uint8Array(Math.max(needed, this.#buffer.length * 2));
    grown.set(this.#buffer.subarray(0, this.#length));
    this.#buffer = grown;
    this.#view = new DataView(grown.buffer);
  }
}

export class ByteReader {
  readonly #bytes: Uint8Array;
  /** Created on first use, because most readers decode row keys, which contain only text. */
  #view: DataView | undefined;
  #at = 0;

  constructor(bytes: Uint8Array) {
    // View a Node `Buffer` as a plain `Uint8Array`. Callers use `slice` to copy bytes, and `Buffer.slice` does not
    // copy.
    const isPlain = bytes.constructor === Uint8Array;
    this.#bytes = isPlain ? bytes : new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  }

  get isAtEnd(): boolean {
    return this.#at === this.#bytes.length;
  }

  get remaining(): number {
    return this.#bytes.length - this.#at;
  }

  u8(): number {
    return this.#bytes[this.#advance(1)] as number;
  }

  u32(): number {
    return this.#numbers.getUint32(this.#advance(4));
  }

  u64(): bigint {
    return this.#numbers.getBigUint64(this.#advance(8));
  }

  i64(): bigint {
    return this.#numbers.getBigInt64(this.#advance(8));
  }

  f64(): number {
    return this.#numbers.getFloat64(this.#advance(8));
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

  get #numbers(): DataView {
    const { buffer, byteOffset, byteLength } = this.#bytes;
    return (this.#view ??= new DataView(buffer, byteOffset, byteLength));
  }

  /** Consumes `count` bytes, and returns the offset at which they start. */
  #advance(count: number): number {
    const start = this.#at;
    if (count > this.#bytes.length - start) throw new MalformedError("truncated");
    this.#at = start + count;
    return start;
  }
}

const HEX = "0123456789abcdef";

function varintBytes(value: number): number {
  let bytes = 1;
  for (let rest = value; rest >= 0x80; rest = Math.floor(rest / 0x80)) bytes++;
  return bytes;
}

/** Converts the character code of a hex digit (`0`-`9`, `a`-`f`) to its value. */
function nibble(code: number): number {
  if (code >= 48 && code <= 57) return code - 48;
  assert(code >= 97 && code <= 102, "hex digits are lower case");
  return code - 87;
}
