/**
 * Collects the findings that an agent reports about itself, such as failing checkpoints or a seed that never responds.
 * These problems leave the agent ready, so they would otherwise go unnoticed until it is too late. Components register
 * a check for each finding, and all checks run once a second. A finding is logged when it appears, and is shown in
 * `/readyz` and the metrics while it lasts.
 */
import type { FindingName } from "@patina/health";
import type { Member } from "@patina/membership";
import { everySeconds, type Stop, systemNow } from "@patina/system";
import type { Logger } from "@patina/telemetry";
import { SharedAddress } from "./shared-address.ts";

/** Checks for one finding. Returns its message, or undefined if the problem does not exist. */
export type FindingText = () => string | undefined;

export interface ReportedFindingsOptions {
  /** This agent's advertised gossip address. */
  readonly self: string;
  readonly members: () => readonly Member[];
  /** Seeds that have not answered since the start. */
  readonly silentSeeds: () => readonly string[];
  /** The checks for other findings, by name. A tier can add more with `watch`. */
  readonly others: Partial<Record<FindingName, FindingText>>;
  readonly log: Pick<Logger, "warn" | "info">;
  readonly monotonicMs?: () => number;
}

/** Unresponsive seeds are reported only after this time, because the agents of a new region start one after another. */
const SEEDS_SILENT_AFTER_MS = 30_000;

export class ReportedFindings {
  readonly #options: ReportedFindingsOptions;
  readonly #monotonicMs: () => number;
  readonly #beganMs: number;
  readonly #stopChecking: Stop;
  readonly #sharedAddress = new SharedAddress();
  readonly #checks: Map<FindingName, FindingText>;
  /** The findings of the last `checkAll`, which has logged them. */
  #logged: ReadonlyMap<FindingName, string> = new Map();
  /** `#logged` plus the findings that `checkOne` has added since the last `checkAll`, and that are not logged yet. */
  #withUnlogged: ReadonlyMap<FindingName, string> | undefined;

  constructor(options: ReportedFindingsOptions) {
    this.#options = options;
    this.#checks = new Map(Object.entries(options.others) as [FindingName, FindingText][]);
    this.watch("shared-address", () => this.#sharedAddressText());
    this.watch("silent-seeds", () => this.#silentSeedsText());
    this.#monotonicMs = options.monotonicMs ?? ((): number => systemNow().monotonicMs);
    this.#beganMs = this.#monotonicMs();
    this.#stopChecking = everySeconds(1, () => this.checkAll());
  }

  /** The messages of the current findings, by name. */
  get found(): ReadonlyMap<FindingName, string> {
    return this.#withUnlogged ?? this.#logged;
  }

  /**
   * Registers a check. Its finding is reported only after it has lasted for `afterSeconds`, which hides problems that
   * every restart causes briefly. The seconds are counted as checks, so time in which the process was stalled does not
   * count.
   */
  watch(name: FindingName, text: FindingText, afterSeconds = 0): void {
    let checksInARow = 0;
    this.#checks.set(name, () => {
      const found = text();
      checksInARow = found === undefined ? 0 : checksInARow + 1;
      return checksInARow > afterSeconds ? found : undefined;
    });
  }

  /** Runs all checks, and logs the findings that have appeared or cleared. It is called every second. */
  checkAll(): void {
    const { log } = this.#options;
    const found = new Map<FindingName, string>();
    for (const [name, check] of this.#checks) {
      const text = check();
      if (text !== undefined) found.set(name, text);
    }
    for (const [name, text] of found) if (!this.#logged.has(name)) log.warn({ fault: name }, text);
    for (const name of this.#logged.keys()) if (!found.has(name)) log.info({ fault: name }, "a finding has cleared");
    this.#logged = found;
    this.#withUnlogged = undefined;
  }

  /** Runs one check immediately, for a finding that must be visible without delay. The next `checkAll` logs it. */
  checkOne(name: FindingName): void {
    const text = this.#checks.get(name)?.();
    if (text !== undefined) this.#withUnlogged = new Map([...this.found, [name, text]]);
  }

  close(): void {
    this.#stopChecking();
  }

  #sharedAddressText(): string | undefined {
    const { self, members } = this.#options;
    const [other] = this.#sharedAddress.check(self, members(), this.#monotonicMs());
    if (other === undefined) return undefined;
    return `another agent, node ${other.nodeId} (${other.meta.api}), advertises this agent's address ${self}: set gossip.advertise to each host's own address`;
  }

  #silentSeedsText(): string | undefined {
    if (this.#monotonicMs() - this.#beganMs < SEEDS_SILENT_AFTER_MS) return undefined;
    const { members, silentSeeds } = this.#options;
    const silent = silentSeeds().filter((seed) => !members().some(({ address }) => address === seed));
    if (silent.length === 0) return undefined;
    return `no answer from these seeds since this agent started: ${silent.join(", ")}. Check gossip.seeds, and that their port is open for UDP and TCP`;
  }
}
