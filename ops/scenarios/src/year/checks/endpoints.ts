/** Judges each answer that the observers get: a wrong endpoint needs an allowance that names it, and its age must still be true. */
import {
  DEFAULT_APP,
  type Fleet,
  type Host,
  Observer,
  type ObserverOptions,
  type Subject,
  type Verdict,
} from "@patina/testkit";
import { DELAYS_MS, WITHIN_MS } from "../delays.ts";
import { SERVED_APP } from "../services.ts";
import { bystandersWorker, LARGE_APP, ROAMING_APP, type World } from "../world.ts";
import { Stalls } from "./stalls.ts";
import {
  type Allowance,
  type Check,
  type Excuse,
  excusesAge,
  excusesEndpoint,
  type Verdicts,
  type WrongEndpoint,
} from "./verdicts.ts";

const ASK_EVERY_MS = 3000;
/** A worker that reaches no router names this gap, since it does not know the other regions. */
const ALL_OTHERS = "(all others)";
const IDS_NAMED_MAX = 4;

interface Watch extends Partial<ObserverOptions> {
  /** The check that a wrong list fails. */
  readonly check: Check;
}

const SMALL_APPS: Watch = { check: "endpoints", apps: [DEFAULT_APP, SERVED_APP] };

function allWatches(fleet: Fleet): Watch[] {
  const bystander = bystandersWorker(fleet);
  return [
    SMALL_APPS,
    // A placement has only a part of a large app, and the DNS would need thousands of questions.
    { check: "endpoints", apps: [LARGE_APP, ROAMING_APP], interfaces: ["endpoints"] },
    { check: "bystanders", apps: [], bystander, interfaces: ["endpoints", "watch", "dns"] },
  ];
}

export class Observers {
  readonly #fleet: Fleet;
  readonly #verdicts: Verdicts;
  readonly #stalls: Stalls;
  #running: Observer[] = [];
  /** By question about the bystander, since when it has had neither an answer nor an excuse. */
  readonly #silentSinceMs = new Map<string, number>();

  constructor({ fleet, verdicts, say }: World) {
    this.#stalls = new Stalls(say);
    this.#fleet = fleet;
    this.#verdicts = verdicts;
  }

  /** Replaces the running observers by these. An upgrade restarts the bystander's only worker, so it has just the small apps. */
  async start(apps: "small" | "all"): Promise<void> {
    await this.stop();
    const starting = (apps === "all" ? allWatches(this.#fleet) : [SMALL_APPS]).map(async (watch) => {
      let hasBegun = false;
      const observer = await Observer.start(this.#fleet, {
        lagMs: DELAYS_MS.change,
        everyMs: ASK_EVERY_MS,
        onAnswer: (...answer) => (hasBegun ? this.#judge(watch, ...answer) : undefined),
        ...watch,
      });
      this.#running.push(observer);
      hasBegun = true;
    });
    await Promise.all(starting);
  }

  async untilRight(): Promise<void> {
    await Promise.all(this.#running.map(async (observer) => observer.untilRight(WITHIN_MS)));
  }

  async stop(): Promise<void> {
    await Promise.all(this.#running.map(async (observer) => observer.stop()));
    this.#running = [];
  }

  #judge({ check }: Watch, subject: Subject, verdict: Verdict, askedMs: number): void {
    const { lateMs = 0 } = verdict;
    const stalledMs = this.#stalls.msBetween(askedMs - lateMs, askedMs);
    if (stalledMs > 0 && lateMs - stalledMs <= DELAYS_MS.change) return;
    const question = questionOf(subject);
    const allowances = this.#verdicts.allowancesAt(askedMs);
    const drained = new Set(allowances.flatMap((it) => it.drained?.map(({ id }) => id) ?? []));
    const wrongIds = { dead: verdict.dead, missing: verdict.missing.filter((id) => !drained.has(id)) };
    const reasons = (verdict.gaps ?? []).map(({ region, reason }) => ` (${region}: ${reason})`).join("");
    const olderThanAge = new Set(verdict.olderThanAge);
    const alarming = this.#alarming(subject, [...wrongIds.dead, ...wrongIds.missing], allowances);
    this.#verdicts.note(question, alarming.length > 0, askedMs, alarming.slice(0, IDS_NAMED_MAX));
    for (const kind of ["dead", "missing"] as const) {
      if (wrongIds[kind].length === 0) continue;
      const wrongById = new Map(wrongIds[kind].map((id): [string, WrongEndpoint[]] => [id, []]));
      for (const wrong of this.#asWrong(subject, verdict, kind)) wrongById.get(wrong.machine.id)?.push(wrong);
      const without = (excuse: Excuse): string[] =>
        // A machine that has moved has a life on each of its workers.
        wrongIds[kind].filter((id) => !wrongById.get(id)?.some((wrong) => allowances.some((it) => excuse(it, wrong))));
      const fail = (failed: Check, ids: readonly string[], why = ""): void => {
        if (ids.length > 0) this.#verdicts.fail(failed, `${question}: ${kind} ${listOf(ids)}${why}${reasons}`);
      };
      fail(check, without(excusesEndpoint));
      const falselyAged = without(excusesAge).filter((id) => olderThanAge.has(id));
      fail("ages", falselyAged, ", although that change is older than the answer's age");
    }
    if (check === "bystanders") this.#judgeSilence(subject, verdict, askedMs);
  }

  /** Those of the wrong machines for which `status` has to fail. */
  #alarming({ host, app }: Subject, ids: readonly string[], allowances: readonly Allowance[]): readonly string[] {
    const removed = allowances.find((it) => it.removed !== undefined)?.removed;
    if (removed === undefined) return ids;
    const lives = this.#fleet.machines.lives(app).filter(({ machine }) => machine.worker === removed);
    const own = new Set(lives.map(({ machine }) => machine.id));
    return host === removed.name ? [] : ids.filter((id) => !own.has(id));
  }

  /** No answer is as late as one that lacks the newest change, and needs the same excuse. */
  #judgeSilence(subject: Subject, verdict: Verdict, askedMs: number): void {
    const question = questionOf(subject);
    const isExcused = (): boolean => {
      const [steady] = this.#asWrong(subject, verdict, "missing");
      const allowances = this.#verdicts.allowancesAt(askedMs);
      return allowances.some((it) => steady !== undefined && excusesEndpoint(it, { ...steady, changedMs: askedMs }));
    };
    if (verdict.error === undefined || isExcused()) return void this.#silentSinceMs.delete(question);
    const sinceMs = this.#silentSinceMs.get(question) ?? askedMs;
    this.#silentSinceMs.set(question, sinceMs);
    if (askedMs - sinceMs > DELAYS_MS.change)
      this.#verdicts.fail("bystanders", `${question} has no answer: ${verdict.error}`);
  }

  /** Each life of the app's machines, as it would count if the answer had it wrong. */
  #asWrong(subject: Subject, { gaps = [] }: Verdict, kind: WrongEndpoint["kind"]): WrongEndpoint[] {
    const at = this.#fleet.host(subject.host);
    return this.#fleet.machines.lives(subject.app).map(({ machine, registeredMs, endedMs }) => ({
      at,
      through: subject.interface,
      kind,
      machine,
      changedMs: endedMs === Infinity || kind === "missing" ? registeredMs : endedMs,
      isAdmitted: gaps.some(({ region }) => isGapOf(region, machine.worker, at)),
    }));
  }
}

function questionOf(subject: Subject): string {
  return `${subject.interface} of ${subject.app} at ${subject.host}`;
}

function listOf(ids: readonly string[]): string {
  const more = ids.length - IDS_NAMED_MAX;
  return ids.slice(0, IDS_NAMED_MAX).join(" ") + (more > 0 ? ` and ${more} more` : "");
}

function isGapOf(region: string, worker: Host, asked: Host): boolean {
  return region === ALL_OTHERS ? worker.cluster !== asked.cluster : region === worker.cluster;
}
