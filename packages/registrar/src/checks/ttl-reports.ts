/**
 * Saves the last update ("report") of each TTL check, together with its deadline. A service sends these updates itself,
 * so without the file, a restarted registrar would not know its health until the next one. After a reboot, all saved
 * checks count as failing, because the services have stopped too.
 */
import { messageOf } from "@patina/base";
import { bootId, systemNow } from "@patina/system";
import { StateFile, type StateLocation } from "../state-file.ts";
import { EXPIRED } from "./running-check.ts";
import type { Result } from "./tally.ts";
import type { Say } from "../say.ts";

/** An update that only extends its deadline is saved after this delay, together with others. */
const SAVE_AFTER_MS = 1000;
const REBOOTED: Result = { status: "critical", output: "no report since the host has started" };

interface Report extends Result {
  /** When the update expires, by the wall clock. */
  readonly untilMs: number;
}

export class TtlReports {
  readonly #file: StateFile<{ boot: string; reports: [string, Report][] }>;
  readonly #boot = bootId() ?? "";
  readonly #reports: Map<string, Report>;
  readonly #say: Say;
  /** Set from a change until the next attempt to save it. */
  #saveTimer: NodeJS.Timeout | undefined;
  /** Whether the last save failed, so that a series of failures is logged only once. */
  #hasFailed = false;

  /** Throws `config-invalid` if the saved file is unreadable. */
  constructor(place: StateLocation, say: Say) {
    this.#file = new StateFile(place, "reports");
    this.#say = say;
    const { boot, reports = [] } = this.#file.read() ?? {};
    this.#reports = new Map(reports.map(([key, it]) => [key, boot === this.#boot ? it : { ...it, ...REBOOTED }]));
  }

  /**
   * Returns a check's last update and the time until it expires. That time is capped at `ttlMs`, in case the clock was
   * set back.
   */
  last(key: string, ttlMs: number): (Result & { readonly leftMs: number }) | undefined {
    const report = this.#reports.get(key);
    if (report === undefined) return undefined;
    const leftMs = Math.min(ttlMs, report.untilMs - systemNow().wallMs);
    // A critical update never expires, and so keeps its own output.
    return { ...(leftMs > 0 || report.status === "critical" ? report : EXPIRED), leftMs };
  }

  /** Records an update from a service. If the status has changed, it is saved before this returns. */
  setAndSaveIfNewStatus(key: string, result: Result, ttlMs: number): void {
    const isChanged = this.last(key, ttlMs)?.status !== result.status;
    this.set(key, result, ttlMs);
    if (isChanged) this.save();
  }

  set(key: string, { status, output }: Result, leftMs: number): void {
    this.#reports.set(key, { status, output, untilMs: systemNow().wallMs + leftMs });
    this.#saveSoon();
  }

  forget(isGone: (key: string) => boolean): void {
    for (const key of this.#reports.keys()) if (isGone(key) && this.#reports.delete(key)) this.#saveSoon();
  }

  /** Writes the file if anything has changed since the last attempt. A failed write waits for the next change. */
  save(): void {
    if (this.#saveTimer === undefined) return;
    clearTimeout(this.#saveTimer);
    this.#saveTimer = undefined;
    try {
      this.#file.write({ boot: this.#boot, reports: [...this.#reports] });
      this.#hasFailed = false;
    } catch (thrown) {
      if (!this.#hasFailed) this.#say(`a restart will lose the reports of TTL checks: ${messageOf(thrown)}`, "warning");
      this.#hasFailed = true;
    }
  }

  #saveSoon(): void {
    this.#saveTimer ??= setTimeout(() => this.save(), SAVE_AFTER_MS);
  }
}
