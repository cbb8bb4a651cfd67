/**
 * What clients connect to: the listening ports and the DNS thread. They belong to the process, and stay open while its
 * agent closes one database and opens another. Each agent reaches them through its `Listeners`.
 */
import type { Outlook } from "@patina/replication";

/** An agent's side of the frontend. */
export interface Tenant {
  resume(): void;
  /** `wasAccepting` says whether the agent has accepted writes until now. */
  holdWrites(holds: boolean, wasAccepting: boolean): void;
  hold(): Promise<void>;
}

export interface Lasting {
  close(): Promise<void>;
}

export class Frontend {
  readonly #kept = new Map<string, Lasting>();
  /** The agent that has started last, unless it has stopped. */
  #tenant: Tenant | undefined;
  #holdsWrites = false;
  #acceptsWrites = true;

  /** While a switch is imminent, a client's write waits for the next agent, and reaches this one only after a limit. */
  follow({ isSwitching, isImminent }: Pick<Outlook, "isSwitching" | "isImminent">): void {
    this.#holdsWrites = isImminent;
    this.#tenant?.holdWrites(isImminent, this.#acceptsWrites);
    this.#acceptsWrites = !isSwitching;
  }

  /** Makes new requests wait, and resolves when the running ones have ended or had their time. The agent stops next. */
  async hold(): Promise<void> {
    await this.#tenant?.hold();
  }

  /** Passes all clients to the agent that has started since `hold`. An agent whose start failed never gets one. */
  resume(): void {
    this.#tenant?.holdWrites(this.#holdsWrites, this.#acceptsWrites);
    this.#tenant?.resume();
  }

  async close(): Promise<void> {
    const kept = [...this.#kept.values()];
    this.#kept.clear();
    await Promise.all(kept.map(async (it) => it.close()));
  }

  /** Names the agent that `resume` will pass the clients to. The returned function withdraws it. */
  enlist(tenant: Tenant): () => void {
    this.#tenant = tenant;
    return () => {
      if (this.#tenant === tenant) this.#tenant = undefined;
    };
  }

  /** Returns what an earlier agent has opened under this key, or opens it. It stays open until `close`. */
  async keep<T extends Lasting>(key: string, open: () => Promise<T>): Promise<T> {
    const kept = (this.#kept.get(key) as T | undefined) ?? (await open());
    this.#kept.set(key, kept);
    return kept;
  }
}
