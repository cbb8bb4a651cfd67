/**
 * A growing buffer into which agents encode everything that they exchange for replication: frames, datagrams and
 * changes. `ByteReader` has a matching method for each kind of value. Calls can be chained, as in
 * `new ByteWriter().u8(1).text("iad").done()`.
 *
 * Fixed-width numbers are big-endian. Lengths and other integers are LEB128 varints: seven bits per byte, the lowest
 * first, with the top bit (0x80) set if more bytes follow. For example, 300 = 44 + 2 × 128 becomes `0x80 | 44, 2`.
 */
import { assert } from "./assert.ts";
import { UTF8_UNIT_BYTES_MAX, utf8Write } from "./utf8.ts";

/** Shorter arrays are copied faster byte by byte than with `set`. */
const SET_BYTES_MIN = 24;
export const VARINT_BYTES_MAX = 8;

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
    const guessedPrefixBytes = varintBytes(text.length);
    const textStart = start + guessedPrefixBytes;
    const length = utf8Write(text, this.#buffer, textStart);
    const prefixBytes = varintBytes(length);
    if (prefixBytes !== guessedPrefixBytes) this.#buffer.copyWithin(start + prefixBytes, textStart, textStart + length);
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

function varintBytes(value: number): number {
  let bytes = 1;
  for (let rest = value; rest >= 0x80; rest = Math.floor(rest / 0x80)) bytes++;
  return bytes;
}

const CODE_0 = 48;
const CODE_9 = 57;
const CODE_A = 97;
const CODE_F = 102;

/** Converts the character code of a hex digit (`0`-`9`, `a`-`f`) to its value. */
function nibble(code: number): number {
  if (code >= CODE_0 && code <= CODE_9) return code - CODE_0;
  assert(code >= CODE_A && code <= CODE_F, "hex digits are lower case");
  return code - CODE_A + 10;
}
