/** The clients of one worker during a rollback: a writer, and lookups over HTTP and DNS. */
import { Resolver } from "node:dns/promises";
import { setTimeout as delay } from "node:timers/promises";
import { PatinaClient } from "@patina/api/client";
import { DNS_DOMAIN, type Host } from "@patina/testkit";
import { BAD_PORT, PROBED_APP } from "./region.ts";

/** The pause between two attempts of a client, and so the resolution of the figures. */
const PAUSE_MS = 50;
const HTTP_WITHIN_MS = 10_000;
const DNS_WITHIN_MS = 2000;

type Outcome = "right" | "bad" | "failed";

interface Attempt {
  readonly outcome: Outcome;
  readonly sentMs: number;
  readonly endedMs: number;
}

export class Probes {
  readonly #stopped = new AbortController();
  readonly #loops: Promise<void>[] = [];
  readonly #writes: readonly Attempt[];
  readonly #lookups: readonly (readonly Attempt[])[];

  constructor({ name, plainApi, dns }: Host) {
    const client = new PatinaClient(plainApi, { timeoutMs: HTTP_WITHIN_MS });
    this.#writes = this.#repeat(async () => {
      const body = [{ id: `written-${name}`, app: "written", worker: name, updated_ms: Date.now() }];
      await client.request("/v1/tables/machines/rows", { method: "PUT", body });
      return "right";
    });
    const overHttp = this.#repeat(async () => {
      const list = await client.request<{ endpoints: { port: number }[] }>(`/v1/apps/${PROBED_APP}/endpoints`);
      return outcomeOf(list.endpoints);
    });
    const overDns = this.#repeat(async () => {
      const resolver = new Resolver({ timeout: DNS_WITHIN_MS, tries: 1 }); // A new one has no cached answer.
      resolver.setServers([dns]);
      return outcomeOf(await resolver.resolveSrv(`${PROBED_APP}.${DNS_DOMAIN}`));
    });
    this.#lookups = [overHttp, overDns];
  }

  /** Whether the worker accepts writes, and answers both lookups with this outcome. */
  isServing(outcome: Outcome): boolean {
    return this.#writes.at(-1)?.outcome === "right" && this.#lookups.every((it) => it.at(-1)?.outcome === outcome);
  }

  /** When both lookups had the first right answer after their last bad one. */
  get rightSinceMs(): number {
    const times = this.#lookups.map((attempts) => {
      const afterBad = attempts.slice(attempts.findLastIndex(({ outcome }) => outcome === "bad"));
      return afterBad.find(({ outcome }) => outcome === "right")?.endedMs ?? Infinity;
    });
    return Math.max(...times);
  }

  /** A write that fails is repeated, and waits from its first attempt until it is acknowledged. */
  longestWriteMs(fromMs: number): number {
    let [longestMs, waitingSinceMs] = [0, Infinity];
    for (const { outcome, sentMs, endedMs } of this.#writes.filter((it) => it.sentMs >= fromMs)) {
      waitingSinceMs = Math.min(waitingSinceMs, sentMs);
      longestMs = Math.max(longestMs, endedMs - waitingSinceMs);
      if (outcome === "right") waitingSinceMs = Infinity;
    }
    return longestMs;
  }

  failedLookups(fromMs: number): number {
    return this.#lookups.flat().filter(({ outcome, sentMs }) => outcome === "failed" && sentMs >= fromMs).length;
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    await Promise.all(this.#loops);
  }

  #repeat(attempt: () => Promise<Outcome>): readonly Attempt[] {
    const attempts: Attempt[] = [];
    const loop = async (): Promise<void> => {
      while (!this.#stopped.signal.aborted) {
        const sentMs = performance.now();
        const outcome = await attempt().catch((): Outcome => "failed");
        attempts.push({ outcome, sentMs, endedMs: performance.now() });
        await delay(PAUSE_MS);
      }
    };
    this.#loops.push(loop());
    return attempts;
  }
}

function outcomeOf(listed: readonly { readonly port: number }[]): Outcome {
  if (listed.length === 0) return "failed";
  return listed.some(({ port }) => port === BAD_PORT) ? "bad" : "right";
}
