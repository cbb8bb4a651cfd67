/**
 * Turns outages and machine changes into readable entries for the fleet's timeline. Changes to one app that are
 * close together, such as a deployment, are summarised as one entry, called a burst. The texts contain durations but no
 * clock times, because the readers may be in any time zone.
 */
import { changeText, DEPLOY_PAUSE_MS, isStatusChange, type Outage, type TimelineEntry } from "@patina/endpoints";
import { duration } from "@patina/health";
import type { OutageKind } from "@patina/database";
import type { AppChange } from "./journal.ts";

/** The most workers or regions that an entry's subject names. */
const NAMED_MAX = 3;
/** The most kinds of change that a burst names. Users can invent any number of states, so the rest are "other". */
const STATES_NAMED_MAX = 5;

const iso = (ms: number): string => new Date(ms).toISOString();

/**
 * Returns an outage's "down" entry, and a "return" entry if any of its workers or regions is back. The timeline lists
 * the newest entry first, so "return" precedes "down" here in case both have the same time.
 */
export function outageEntries(cluster: string, kind: OutageKind, outage: Outage): TimelineEntry[] {
  const { names: wentDown, away: stillDown, downMs: lastDownMs, lastMs: lastReturnMs } = outage;
  const entry = (action: string, atMs: number, names: readonly string[], detail: string): TimelineEntry => {
    return { at: iso(atMs), cluster, kind, action, subject: subjectText(kind, names), detail, names };
  };
  const returned = wentDown.filter((name) => !stillDown.includes(name));
  const down = entry("down", lastDownMs, wentDown, outageDetail(kind, outage, returned.length));
  if (returned.length === 0) return [down];
  const after = `${returned.length === 1 ? "" : "the last "}after ${duration(lastReturnMs - lastDownMs)}`;
  return [entry("return", lastReturnMs, returned, after), down];
}

/** For example, "workers iad-1, iad-2, iad-3 and 2 more". */
function subjectText(kind: OutageKind, names: readonly string[]): string {
  const rest = names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : "";
  return `${kind}${names.length === 1 ? "" : "s"} ${names.slice(0, NAMED_MAX).join(", ")}${rest}`;
}

/** Says why the workers or regions went down, how often, and how many are still down. */
function outageDetail(kind: OutageKind, outage: Outage, returnedCount: number): string {
  const { away: stillDown, isStopped, times, firstMs: firstDownMs, downMs: lastDownMs } = outage;
  const unreachable = kind === "region" ? "lost by the routers" : "no answer";
  const details: string[] = [isStopped ? "stopped" : unreachable];
  if (times > 1) details.push(`${times} times in ${duration(lastDownMs - firstDownMs)}`);
  if (stillDown.length > 0) details.push(returnedCount === 0 ? "not back" : `${stillDown.length} not back`);
  return details.join("; ");
}

interface Burst {
  readonly app: string;
  firstMs: number;
  lastMs: number;
  /** How many changes of each kind the burst has. */
  readonly counts: Map<string, number>;
}

/** Groups changes into bursts. The changes must be added in roughly reverse chronological order. */
export class AppBursts {
  readonly #bursts: Burst[] = [];
  /** Each app's earliest burst so far, which the next, older change may extend. */
  readonly #earliest = new Map<string, Burst>();

  add({ app, at, from, to }: AppChange): void {
    if (isStatusChange({ from, to })) return;
    let burst = this.#earliest.get(app);
    if (burst === undefined || at < burst.firstMs - DEPLOY_PAUSE_MS || at > burst.lastMs + DEPLOY_PAUSE_MS) {
      burst = { app, firstMs: at, lastMs: at, counts: new Map() };
      this.#earliest.set(app, burst);
      this.#bursts.push(burst);
    }
    burst.firstMs = Math.min(burst.firstMs, at);
    burst.lastMs = Math.max(burst.lastMs, at);
    const change = changeText({ from, to });
    const label = burst.counts.has(change) || burst.counts.size < STATES_NAMED_MAX ? change : "other";
    burst.counts.set(label, (burst.counts.get(label) ?? 0) + 1);
  }

  get size(): number {
    return this.#bursts.length;
  }

  /**
   * Returns entries for the latest `limit` bursts. Pass `unreadMs` if the changes before that time were not read. A
   * burst that begins near `unreadMs` may have further changes, so its entry says "at least".
   */
  entries(cluster: string, limit: number, unreadMs = -Infinity): TimelineEntry[] {
    const latest = this.#bursts.toSorted((a, b) => b.lastMs - a.lastMs).slice(0, limit);
    return latest.map(({ app, firstMs, lastMs, counts }) => {
      const changes = [...counts].sort(([a], [b]) => (a < b ? 1 : -1)).map(([label, count]) => `${count} ${label}`);
      const span = lastMs - firstMs < 1000 ? "" : ` in ${duration(lastMs - firstMs)}`;
      const detail = `${firstMs - DEPLOY_PAUSE_MS <= unreadMs ? "at least " : ""}${changes.join(", ")}${span}`;
      return { at: iso(lastMs), cluster, kind: "app", action: "change", subject: app, detail };
    });
  }
}
