/** What keeps an agent busy while it is asked, and the slowest answers that are wanted then. */
import { setTimeout as delay } from "node:timers/promises";
import type { MachinePuts } from "../../machine-puts.ts";

export interface Case {
  readonly name: string;
  readonly work: "none" | "writes here" | "writes at a peer" | "bulk load" | "bases" | "new member";
  /** Added to each sync of the asked agent. */
  readonly syncMs: number;
  readonly seconds: number;
  readonly p99MsMax?: number;
}

/** In the order of the run. The slow disk needs a restart, and the new member a region without other sources. */
export const CASES: readonly Case[] = [
  { name: "first answers", work: "none", syncMs: 0, seconds: 8 },
  { name: "writes here", work: "writes here", syncMs: 0, seconds: 12, p99MsMax: 5 },
  { name: "writes at a peer", work: "writes at a peer", syncMs: 0, seconds: 12, p99MsMax: 5 },
  { name: "bulk load", work: "bulk load", syncMs: 0, seconds: 8, p99MsMax: 80 },
  { name: "bases", work: "bases", syncMs: 0, seconds: 8 },
  { name: "syncs of 50 ms, writes here", work: "writes here", syncMs: 50, seconds: 8, p99MsMax: 5 },
  { name: "syncs of 50 ms, writes at a peer", work: "writes at a peer", syncMs: 50, seconds: 12, p99MsMax: 5 },
  // Long enough for the write-ahead log to start over.
  { name: "syncs of 2 s, writes at a peer", work: "writes at a peer", syncMs: 2000, seconds: 50, p99MsMax: 25 },
  { name: "syncs of 2 s, writes here", work: "writes here", syncMs: 2000, seconds: 12, p99MsMax: 25 },
  { name: "a new member copies", work: "new member", syncMs: 0, seconds: 0, p99MsMax: 25 },
];

export const WRITES_A_SECOND = 100;
const MACHINES_PER_APP = 10;
const ASKED_APPS = 200;
/** An agent that syncs each write alone on a slow disk would need 40 minutes for its backlog. */
const LAST_WRITES_MS = 45_000;

export const askedApps = Array.from({ length: ASKED_APPS }, (_, n) => `app-${n}`);

export function machineOf(n: number): { id: string; app: string; address: string } {
  return {
    id: `m-${n}`,
    app: `app-${Math.floor(n / MACHINES_PER_APP)}`,
    address: `10.${n >> 16}.${(n >> 8) & 255}.${n & 255}:80`,
  };
}

/** Each write starts on time, however slow the earlier ones are. Returns how long each took in ms, and Infinity for one that failed or was given up. */
export async function writeSteadily(
  puts: MachinePuts,
  { perSecond, seconds }: { readonly perSecond: number; readonly seconds: number },
  bodyOf: (n: number) => object,
): Promise<number[]> {
  const [beganMs, writes] = [performance.now(), [] as Promise<number>[]];
  for (let n = 0; n < perSecond * seconds; n++) {
    const [body, sentMs] = [bodyOf(n), performance.now()];
    writes.push(
      puts.put(body).then(
        () => performance.now() - sentMs,
        () => Infinity,
      ),
    );
    await delay(Math.max(0, beganMs + ((n + 1) * 1000) / perSecond - performance.now()));
  }
  const givenUp = delay(LAST_WRITES_MS, Infinity, { ref: false });
  return Promise.all(writes.map(async (it) => Promise.race([it, givenUp]))).finally(() => puts.close());
}
