/** Keeps the last report of each TTL check, with its deadline, over a restart. A reboot voids them: the services have ended too. */
import { messageOf } from "@patina/base";
import { bootId, systemNow } from "@patina/system";
import { StateFile, type StatePlace } from "../state-file.js";
import { EXPIRED } from "./running-check.js";
import type { Result } from "./tally.js";
import type { Say } from "../say.js";

/** A report that only moves its deadline is written this much later, together with others. */
const SAVE_AFTER_MS = 1000;
const REBOOTED: Result = { status: "critical", output: "no report since the host has started" };

interface Report extends Result {
  readonly untilMs: number;
}

export class TtlReports {
  readonly #file: StateFile<{ boot: string; reports: [string, Report][] }>;
  readonly #boot = bootId() ?? "";
  readonly #reports: Map<string, Report>;
  readonly #say: Say;
  #saving: NodeJS.Timeout | undefined;
  #hasFailed = false;

  /** Throws `config-invalid`. */
  constructor(place: StatePlace, say: Say) {
    this.#file = new StateFile(place, "reports");
    this.#say = say;
    const { boot, reports = [] } = this.#file.read() ?? {};
    this.#reports = new Map(reports.map(([key, it]) => [key, boot === this.#boot ? it : { ...it, ...REBOOTED }]));
  }

  /** A clock that was set back cannot make more than `ttlMs` of it. */
  last(key: string, ttlMs: number): (Result & { readonly leftMs: number }) | undefined {
    const report = this.#reports.get(key);
    if (report === undefined) return undefined;
    const leftMs = Math.min(ttlMs, report.untilMs - systemNow().wallMs);
    return { ...(leftMs > 0 || report.status === "critical" ? report : EXPIRED), leftMs };
  }

  /** A service's report. A new status is on disk when this returns. */
  take(key: string, result: Result, ttlMs: number): void {
    const isNews = this.last(key, ttlMs)?.status !== result.status;
    this.set(key, result, ttlMs);
    if (isNews) this.save();
  }

  set(key: string, { status, output }: Result, leftMs: number): void {
    this.#reports.set(key, { status, output, untilMs: systemNow().wallMs + leftMs });
    this.#saveSoon();
  }

  forget(isGone: (key: string) => boolean): void {
    for (const key of this.#reports.keys()) if (isGone(key) && this.#reports.delete(key)) this.#saveSoon();
  }

  /** Writes what is not yet on disk. */
  save(): void {
    if (this.#saving === undefined) return;
    clearTimeout(this.#saving);
    this.#saving = undefined;
    try {
      this.#file.write({ boot: this.#boot, reports: [...this.#reports] });
      this.#hasFailed = false;
    } catch (thrown) {
      if (!this.#hasFailed) this.#say(`a restart will lose the reports of TTL checks: ${messageOf(thrown)}`, "warning");
      this.#hasFailed = true;
    }
  }

  #saveSoon(): void {
    this.#saving ??= setTimeout(() => this.save(), SAVE_AFTER_MS);
  }
}
