/**
 * Limits the memory that large request bodies use at the same time, both per caller and in total. A request that does
 * not fit into the budget waits before its body is read, so the bytes stay with the client. `share` is the key that
 * identifies a caller: its credential, or else its address.
 */
import { AppError } from "@patina/base";

export interface BodyBudgetLimits {
  /** Bodies up to this size are not counted, because the limit on connections already bounds their total. */
  readonly freeBytes: number;
  readonly callerBytesMax: number;
  readonly totalBytesMax: number;
  /** A request that has waited this long is rejected with `too-many`. */
  readonly waitMs: number;
}

export const defaultBodyBudget: BodyBudgetLimits = {
  freeBytes: 32 << 10,
  callerBytesMax: 16 << 20,
  totalBytesMax: 48 << 20,
  waitMs: 10_000,
};

export class BodyBudget {
  readonly #limits: BodyBudgetLimits;
  readonly #byShare = new Map<string, number>();
  /** One callback for each waiting request, oldest first. Each tries to reserve its request's bytes. */
  readonly #waiting = new Set<() => void>();
  #total = 0;

  constructor(limits: BodyBudgetLimits) {
    this.#limits = limits;
  }

  /** Runs `work` once the budget has room for `bytes`. A body of up to `freeBytes` neither waits nor reserves room. */
  async withReservedBytes<T>(share: string, bytes: number, work: () => Promise<T>): Promise<T> {
    if (bytes <= this.#limits.freeBytes) return work();
    if (!this.#tryReserve(share, bytes)) await this.#wait(share, bytes);
    try {
      return await work();
    } finally {
      this.#add(share, -bytes);
      for (const retry of this.#waiting) retry();
    }
  }

  async #wait(share: string, bytes: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const retry = (): void => {
        if (!this.#tryReserve(share, bytes)) return;
        this.#waiting.delete(retry);
        clearTimeout(timeoutTimer);
        resolve();
      };
      const timeoutTimer = setTimeout(() => {
        this.#waiting.delete(retry);
        const hint = "Send fewer large bodies at a time, or stream objects as application/x-ndjson.";
        reject(new AppError("too-many", "too many large bodies are arriving at this agent", { hint }));
      }, this.#limits.waitMs);
      this.#waiting.add(retry);
    });
  }

  #tryReserve(share: string, bytes: number): boolean {
    const { callerBytesMax, totalBytesMax } = this.#limits;
    const fits = (this.#byShare.get(share) ?? 0) + bytes <= callerBytesMax && this.#total + bytes <= totalBytesMax;
    if (fits) this.#add(share, bytes);
    return fits;
  }

  #add(share: string, bytes: number): void {
    const callerBytes = (this.#byShare.get(share) ?? 0) + bytes;
    if (callerBytes === 0) this.#byShare.delete(share);
    else this.#byShare.set(share, callerBytes);
    this.#total += bytes;
  }
}
