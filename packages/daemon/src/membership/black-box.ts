/**
 * Records what the main thread is doing in shared memory, like an aircraft's black box. If the main thread blocks, the
 * watchdog in the membership thread can still read when its next heartbeat was due, its last input, and the last row
 * that it merged. The memory has this layout:
 *
 *   heartbeat (8 bytes) │ step name │ input bytes │ table name │ row key
 *
 * Each field after the heartbeat has a fixed offset (`…_AT`). It consists of its length and its truncated content.
 *
 * There are no locks, because the record is read only while its writer is blocked, and a half-written record does no
 * harm.
 */
import { machineNs } from "@patina/system";

const TEXT_BYTES_MAX = 64;
const INPUT_BYTES_MAX = 4096;
const TABLE_BYTES_MAX = 256;
const KEY_BYTES_MAX = 1024;

const LENGTH_BYTES = 4;
const STEP_AT = 8;
const INPUT_AT = STEP_AT + LENGTH_BYTES + TEXT_BYTES_MAX;
const TABLE_AT = INPUT_AT + LENGTH_BYTES + INPUT_BYTES_MAX;
const KEY_AT = TABLE_AT + LENGTH_BYTES + TABLE_BYTES_MAX;
const SIZE = KEY_AT + LENGTH_BYTES + KEY_BYTES_MAX;

const NOTHING: Uint8Array = new Uint8Array();

export interface LastActivity {
  /** The kind of the last input, with its stream. */
  readonly step: string;
  /** The first kilobytes of the input. */
  readonly input: Uint8Array;
  readonly table: string;
  /** The primary key in its wire encoding. */
  readonly key: Uint8Array;
}

export class BlackBox {
  readonly memory: SharedArrayBuffer;
  readonly #beat: BigInt64Array;
  readonly #bytes: Buffer;

  constructor(memory = new SharedArrayBuffer(Math.ceil(SIZE / 8) * 8)) {
    this.memory = memory;
    this.#beat = new BigInt64Array(memory, 0, 1);
    this.#bytes = Buffer.from(memory);
  }

  /** Records a heartbeat of the main thread. `againInMs` is the time until the next heartbeat is due. */
  beat(againInMs = 0): void {
    Atomics.store(this.#beat, 0, machineNs() + BigInt(againInMs * 1e6));
  }

  /** How long the next heartbeat is overdue. Both threads read the host's clock, so their times are comparable. */
  get heartbeatOverdueMs(): number {
    return Math.max(0, Number(machineNs() - Atomics.load(this.#beat, 0)) / 1e6);
  }

  noteStep(text: string, input = NOTHING): void {
    this.#putText(STEP_AT, text, TEXT_BYTES_MAX);
    this.#put(INPUT_AT, input, INPUT_BYTES_MAX);
    this.#bytes.writeUInt32LE(0, TABLE_AT); // The rows belonged to the previous step.
    this.#bytes.writeUInt32LE(0, KEY_AT);
  }

  noteRow(table: string, key: Uint8Array): void {
    this.#putText(TABLE_AT, table, TABLE_BYTES_MAX);
    this.#put(KEY_AT, key, KEY_BYTES_MAX);
  }

  read(): LastActivity {
    return {
      step: this.#get(STEP_AT).toString("utf8"),
      input: this.#get(INPUT_AT),
      table: this.#get(TABLE_AT).toString("utf8"),
      key: this.#get(KEY_AT),
    };
  }

  /** Writes a field at the offset `at`: its length in four bytes, followed by at most `max` bytes of text. */
  #putText(at: number, text: string, max: number): void {
    const length = this.#bytes.write(text, at + LENGTH_BYTES, max);
    this.#bytes.writeUInt32LE(length, at);
  }

  #put(at: number, bytes: Uint8Array, max: number): void {
    const part = bytes.length > max ? bytes.subarray(0, max) : bytes;
    this.#bytes.set(part, at + LENGTH_BYTES);
    this.#bytes.writeUInt32LE(part.length, at);
  }

  /** Returns a copy. */
  #get(at: number): Buffer {
    return Buffer.from(this.#bytes.subarray(at + LENGTH_BYTES, at + LENGTH_BYTES + this.#bytes.readUInt32LE(at)));
  }
}
