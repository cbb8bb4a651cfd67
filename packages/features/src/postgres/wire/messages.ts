/**
 * Encodes and decodes the messages of PostgreSQL's wire protocol, version 3, for the PostgreSQL listener. A message
 * consists of a letter for its kind, a four-byte length, and its fields. `Wire` reads and writes whole messages on a
 * socket, and `Fields` decodes one message.
 */
import type { Socket } from "node:net";
import { shortened } from "@patina/base";
import { PostgresError } from "./errors.ts";

export function message(kind: string, ...fields: readonly Uint8Array[]): Buffer {
  return Buffer.concat([Buffer.from(kind), int32(fields.reduce((sum, { length }) => sum + length, 4)), ...fields]);
}

export function int16(value: number): Buffer {
  return Buffer.of(value >> 8, value);
}

export function int32(value: number): Buffer {
  return Buffer.of(value >> 24, value >> 16, value >> 8, value);
}

export function text(value: string): Buffer {
  return Buffer.from(`${value.replaceAll("\0", "")}\0`);
}

/** Encodes an error. A warning is sent as a notice, which has the same fields but does not abort anything. */
export function errorMessage(
  { state, message: cause, hint }: PostgresError,
  severity: "WARNING" | "ERROR" | "FATAL",
): Buffer {
  // Each field starts with a letter: the severity (S and V), the SQLSTATE (C), the message (M) and the hint (H). An
  // empty field ends the list.
  const fields = [
    `S${severity}`,
    `V${severity}`,
    `C${state}`,
    `M${shortened(cause)}`,
    ...(hint === undefined ? [] : [`H${hint}`]),
    "",
  ];
  return message(severity === "WARNING" ? "N" : "E", ...fields.map(text));
}

export function violation(what: string): PostgresError {
  return new PostgresError("08P01", what, "Use a client that speaks version 3 of PostgreSQL's protocol.");
}

/** Reads the fields of one message. */
export class Fields {
  #rest: Buffer;

  constructor(bytes: Buffer) {
    this.#rest = bytes;
  }

  bytes(count: number): Buffer {
    if (count < 0 || count > this.#rest.length) throw violation("a message ends before its fields");
    const taken = this.#rest.subarray(0, count);
    this.#rest = this.#rest.subarray(count);
    return taken;
  }

  int16(): number {
    return this.bytes(2).readUInt16BE();
  }

  int32(): number {
    return this.bytes(4).readInt32BE();
  }

  text(): string {
    const value = this.bytes(this.#rest.indexOf(0)).toString();
    this.bytes(1);
    return value;
  }

  list<T>(read: () => T): T[] {
    return Array.from({ length: this.int16() }, read);
  }
}

/**
 * Reads and writes whole messages. It reads only on demand, which slows down a client that sends faster than it reads.
 */
export class Wire {
  readonly #socket: Socket;
  readonly #pieces: AsyncIterator<Buffer>;
  readonly #bytesMax: number;
  #unread: Buffer[] = [];
  #unreadBytes = 0;

  constructor(socket: Socket, bytesMax: number) {
    this.#socket = socket;
    this.#pieces = socket[Symbol.asyncIterator]();
    this.#bytesMax = bytesMax;
  }

  async next(): Promise<[kind: string, fields: Fields]> {
    return [(await this.#take(1)).toString("latin1"), await this.nextWithoutKind()];
  }

  /** The first message of a connection has no letter. */
  async nextWithoutKind(): Promise<Fields> {
    const length = (await this.#take(4)).readUInt32BE();
    if (length < 4 || length > this.#bytesMax)
      throw violation(`a message has ${length} bytes, but the limit is ${this.#bytesMax}`);
    return new Fields(await this.#take(length - 4));
  }

  async send(...messages: readonly Buffer[]): Promise<void> {
    const failure = await new Promise<Error | null | undefined>((resolve) =>
      this.#socket.write(Buffer.concat(messages), resolve),
    );
    if (failure) throw failure;
  }

  async #take(count: number): Promise<Buffer> {
    while (this.#unreadBytes < count) {
      const piece = await this.#pieces.next();
      if (piece.done === true) throw violation("the client has left");
      this.#unread.push(piece.value);
      this.#unreadBytes += piece.value.length;
    }
    // Avoid a copy if there is only one chunk.
    const buffered = (this.#unread.length === 1 ? this.#unread[0] : undefined) ?? Buffer.concat(this.#unread);
    this.#unread = [buffered.subarray(count)];
    this.#unreadBytes -= count;
    return buffered.subarray(0, count);
  }
}
