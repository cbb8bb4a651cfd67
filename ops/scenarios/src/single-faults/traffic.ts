/** Collects what the workers' programs have printed. */
import { closeSync, openSync, readSync } from "node:fs";
import type { Line } from "./host/order.ts";
import type { Caller, Request } from "./judge.ts";

const CHUNK_BYTES = 65_536;

export class Traffic {
  requests: Request[] = [];
  /** By worker, when its deploy last replaced a machine. */
  readonly replacedMs = new Map<string, number>();
  /** By log, how many bytes have been read. */
  readonly #offsets = new Map<string, number>();
  readonly #chunk = Buffer.alloc(CHUNK_BYTES);

  follow(log: string): void {
    this.#offsets.set(log, 0);
  }

  read(): void {
    for (const [log, offset] of this.#offsets) this.#offsets.set(log, this.#readFrom(log, offset));
  }

  forgetBefore(ms: number): void {
    this.requests = this.requests.filter(({ sentMs }) => sentMs >= ms);
  }

  /** The time up to which every request of these callers has been answered or has failed. */
  knownUntilMs(callers: readonly Caller[]): number {
    const lastOf = ({ host, client }: Caller): number =>
      this.requests.findLast((it) => it.host === host && it.client === client)?.sentMs ?? -Infinity;
    return Math.min(...callers.map(lastOf));
  }

  /** Returns the offset after the last whole line. */
  #readFrom(log: string, from: number): number {
    const file = openSync(log, "r");
    try {
      for (let offset = from; ;) {
        const bytes = this.#chunk.subarray(0, readSync(file, this.#chunk, 0, CHUNK_BYTES, offset));
        const whole = bytes.lastIndexOf("\n") + 1;
        if (whole === 0) return offset;
        offset += whole;
        for (const text of bytes.toString("utf8", 0, whole).split("\n")) if (text.startsWith('{"')) this.#note(text);
      }
    } finally {
      closeSync(file);
    }
  }

  #note(text: string): void {
    const line = JSON.parse(text) as Line;
    if ("client" in line) this.requests.push(line);
    else this.replacedMs.set(line.host, line.replacedMs);
  }
}
